/* SPDX-License-Identifier: GPL-2.0 */
/* Helpers that let tests build CRIU image files. */
#ifndef SSI_TESTS_CRIU_IMAGES_H
#define SSI_TESTS_CRIU_IMAGES_H

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#define KIND_CORE    0x55053847
#define KIND_MM	     0x57492820
#define KIND_PAGEMAP 0x56084025

typedef std::vector<std::pair<unsigned int, uint64_t>> Fields; /* protobuf field numbers and values */

/* A fixture with a temporary directory for images. */
class Images : public ::testing::Test {
      protected:
	std::string top;

	void SetUp() override
	{
		char name[] = "/dev/shm/images-XXXXXX";

		top = mkdtemp(name);
	}
	void TearDown() override
	{
		std::filesystem::remove_all(top);
	}

	static void varint(std::string &to, uint64_t v)
	{
		for (; v > 0x7f; v >>= 7)
			to.push_back((char)(v | 0x80));
		to.push_back((char)v);
	}
	static std::string fields(const Fields &all)
	{
		std::string s;

		for (const auto &f : all) {
			varint(s, f.first << 3);
			varint(s, f.second);
		}
		return s;
	}
	/* Encodes a nested protobuf message as field `number`. */
	static std::string inner(unsigned int number, const std::string &message)
	{
		std::string s;

		varint(s, number << 3 | 2);
		varint(s, message.size());
		return s + message;
	}
	static std::string image(uint32_t kind, const std::vector<std::string> &messages)
	{
		uint32_t magic = 0x54564319, len;
		std::string s((char *)&magic, 4);

		s.append((char *)&kind, 4);
		for (const std::string &m : messages) {
			len = (uint32_t)m.size();
			s.append((char *)&len, 4).append(m);
		}
		return s;
	}

	static void put(const std::string &path, const std::string &text)
	{
		std::ofstream(path, std::ios::binary) << text;
	}
	static std::string got(const std::string &path)
	{
		std::ostringstream s;

		s << std::ifstream(path, std::ios::binary).rdbuf();
		return s.str();
	}
	static std::string name(const std::string &dir, const char *kind, int number)
	{
		return dir + "/" + kind + "-" + std::to_string(number) + ".img";
	}
};

#endif
