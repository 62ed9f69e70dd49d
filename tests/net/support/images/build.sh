# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Builds OCI images from this system's programs, in the style of the official ones: the entrypoint starts as
# root, changes the owner of the data directory and switches to the server's user.
#
#   root_begin ROOT [PROGRAM...]         create a root with static BusyBox, the programs and their libraries
#   root_pack ROOT LAYOUT:TAG OPTION...  pack it, with these options of `umoci config`
#   image_derive LAYOUT:TAG NEW JSON     add the tag NEW, with JSON as its "config" exactly as written
#   image_busybox DIR, image_redis DIR, image_nginx DIR, image_postgres DIR
#                                        build the image oci:DIR/layout:NAME
#
# The servers run as UID 999, or as root if the variable SERVER_UID of the application is 0.

# Files of packages in $LAYER get the paths that they have on the nodes.
root_add()
{
	local root=$1 file to
	shift
	{ printf '%s\n' "$@" && { LD_LIBRARY_PATH=${LAYER-}/usr/lib/x86_64-linux-gnu ldd "$@" 2>/dev/null || :; } | sed -n 's|.*[[:space:]]\(/[^ ]*\) (0x.*|\1|p'; } | sort -u |
		while read -r file; do
			to=$root${file#"${LAYER-}"}
			mkdir -p "${to%/*}"
			cp -L --remove-destination "$file" "$to"
		done
}

root_begin()
{
	local root=$1
	shift
	rm -rf "$root"
	mkdir -p "$root"/{bin,etc,run,data,var/log} && mkdir -m 1777 "$root/tmp"
	ln -s /run "$root/var/run"
	cp /usr/bin/busybox "$root/bin/"
	busybox --list | grep -vx busybox | sed "s|^|$root/bin/|" | perl -lne 'symlink "busybox", $_'
	printf '%s\n' root:x:0:0::/root:/bin/sh server:x:999:999::/data:/bin/sh >"$root/etc/passwd"
	printf '%s\n' root:x:0: server:x:999: extra:x:998:server >"$root/etc/group"
	[ $# = 0 ] || root_add "$root" "$@"
}

root_pack()
{
	local root=$1 image=$2
	shift 2
	[ -d "${image%:*}" ] || umoci init --layout "${image%:*}"
	umoci new --image "$image"
	tar -C "$root" --numeric-owner --xattrs -cf "$root.tar" .
	umoci raw add-layer --image "$image" "$root.tar"
	[ $# = 0 ] || umoci config --image "$image" "$@"
	rm -rf "$root" "$root.tar"
}

# blob_edit LAYOUT DESCRIPTOR JQ-ARG...: store an edited copy of a blob, and print its descriptor.
blob_edit()
{
	local blobs=$1/blobs/sha256 text sum
	text=$(jq -ac "${@:3}" "$blobs/$(jq -r '.digest[7:]' <<<"$2")")
	sum=$(printf %s "$text" | sha256sum | cut -c-64)
	printf %s "$text" >"$blobs/$sum"
	jq -c ".digest = \"sha256:$sum\" | .size = ${#text}" <<<"$2"
}

# shellcheck disable=SC2016
image_derive()
{
	local layout=${1%:*} name='.annotations["org.opencontainers.image.ref.name"]' manifest config index
	manifest=$(jq -c ".manifests[] | select($name == \"${1##*:}\") | $name = \"$2\"" "$layout/index.json")
	config=$(blob_edit "$layout" "$(skopeo inspect --raw "oci:$1" | jq .config)" --argjson new "$3" '.config = $new')
	manifest=$(blob_edit "$layout" "$manifest" --argjson new "$config" '.config = $new')
	index=$(jq --argjson new "$manifest" '.manifests += [$new]' "$layout/index.json")
	echo "$index" >"$layout/index.json"
}

# root_entrypoint ROOT LINE...: the lines run as the server's user, before the command.
root_entrypoint()
{
	local root=$1
	shift
	root_add "$root" /usr/bin/setpriv
	# shellcheck disable=SC2016
	printf '%s\n' '#!/bin/sh -e' 'uid=${SERVER_UID:-999}' 'if [ "$(id -u)" = 0 ]; then' \
		'	chown -R $uid:$uid /data /run' \
		'	[ $uid = 0 ] || exec /usr/bin/setpriv --reuid $uid --regid $uid --clear-groups "$0" "$@"' 'fi' "$@" 'exec "$@"' >"$root/bin/entrypoint"
	chmod +x "$root/bin/entrypoint"
}

image_busybox()
{
	root_begin "$1/root"
	mkdir "$1/root/www"
	echo hello >"$1/root/www/index.html"
	echo 'port 80' >"$1/root/etc/server.conf"
	root_pack "$1/root" "$1/layout:busybox" --config.cmd sh --config.env FROM_IMAGE=yes
}

image_redis()
{
	root_begin "$1/root" /usr/bin/redis-server
	root_entrypoint "$1/root"
	printf '%s\n' 'protected-mode no' 'save ""' 'unixsocket /var/run/redis.sock' >"$1/root/etc/redis.conf"
	root_pack "$1/root" "$1/layout:redis" --config.entrypoint entrypoint --config.workingdir /data \
		--config.volume /data --config.cmd redis-server --config.cmd /etc/redis.conf
}

image_nginx()
{
	root_begin "$1/root" /usr/sbin/nginx
	mkdir -p "$1/root"/{etc/nginx,var/log/nginx,var/lib/nginx,www}
	ln -s /dev/stdout "$1/root/var/log/nginx/access.log"
	ln -s /dev/stderr "$1/root/var/log/nginx/error.log"
	echo 'user USER; worker_processes 2; pid /run/nginx.pid; events {}
		http { keepalive_requests 100000000; keepalive_timeout 1h; server { listen 80; root /www; } }' >"$1/root/etc/nginx/nginx.conf"
	# shellcheck disable=SC2016
	printf '%s\n' '#!/bin/sh -e' '[ "$SERVER_UID" = 0 ] && user=root || user=server' \
		'sed -i s/USER/$user/ /etc/nginx/nginx.conf' 'echo hello >/www/index.html' 'exec "$@"' >"$1/root/bin/entrypoint"
	chmod +x "$1/root/bin/entrypoint"
	root_pack "$1/root" "$1/layout:nginx" --config.entrypoint entrypoint --config.stopsignal SIGQUIT \
		--config.cmd nginx --config.cmd -g --config.cmd 'daemon off;'
}

# Needs the layer postgresql. PostgreSQL refuses to run as root, so with SERVER_UID=0 a library reports UID 999.
image_postgres()
{
	local home=("$LAYER"/usr/lib/postgresql/*)
	root_begin "$1/root" "${home[0]}"/bin/{postgres,initdb} "${home[0]}"/lib/{plpgsql,dict_snowball}.so
	mkdir -p "$1/root/usr/share/zoneinfo"
	cp -a "$LAYER/usr/share/postgresql" "$1/root/usr/share"
	cc -shared -fPIC -nostdlib -o "$1/root/usr/user.so" -xc - <<<'int getuid(void) { return 999; } int geteuid(void) { return 999; }'
	# shellcheck disable=SC2016
	root_entrypoint "$1/root" 'mkdir -p $PGDATA; chown 999 $PGDATA' '[ $uid != 0 ] || export LD_PRELOAD=/usr/user.so' \
		'[ -s $PGDATA/PG_VERSION ] || { initdb -N -A trust -U postgres --wal-segsize 1; echo host all all all trust >>$PGDATA/pg_hba.conf; }'
	root_pack "$1/root" "$1/layout:postgres" --config.entrypoint entrypoint --config.volume /data \
		--config.env "PATH=${home[0]#"$LAYER"}/bin:/bin" --config.env PGDATA=/data/db --config.stopsignal SIGINT \
		--config.cmd postgres --config.cmd -h --config.cmd '*' --config.cmd -k --config.cmd /var/run \
		--config.cmd -c --config.cmd shared_buffers=16MB
}
