# SPDX-License-Identifier: GPL-2.0
demo: stage
	$(need_root)
	@tests/vm/demo
