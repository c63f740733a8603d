# shellcheck shell=bash
# Machines for tests. Each boots systemd in a root of its own: an empty /etc and /var, and a copy-on-write view of
# $BASE/usr (this machine's by default). They share a network with the test, and with nothing else.

fail() {
	echo "FAILED: $*" >&2
	exit 1
}

# await COMMAND...: it must succeed within a minute, or within $patience seconds.
await() {
	local end=$((SECONDS + ${patience:-60}))
	until "$@" >"$work/awaited" 2>&1; do
		[ $SECONDS -lt $end ] || fail "$*: $(cat "$work/awaited")"
		sleep 0.1
	done
}

# says TEXT COMMAND...: its output must have TEXT, however it ends.
says() {
	local said
	said=$("${@:2}" 2>&1) || true
	[[ $said == *"$1"* ]] || fail "${*:2}: no '$1' in: $said"
}

own_cgroup() { echo "$(findmnt -nf -t cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)"; }

# lacking prints the first thing that machines need and do not find here.
lacking() {
	[ "$(id -u)" = 0 ] || { echo root && return; }
	command -v systemd-nspawn >/dev/null || { echo "systemd-nspawn (systemd-container)" && return; }
	command -v ip >/dev/null || { echo "ip (iproute2)" && return; }
	unshare -Cmnpf --mount-proc ip link add type veth 2>/dev/null || { echo "namespaces with veth" && return; }
	grep -qw overlay /proc/filesystems || { echo overlayfs && return; }
	[ -w "$(own_cgroup)/cgroup.procs" ] || echo "a writable cgroup2"
}

# isolate SCRIPT ARGS... runs the script again in namespaces, whose processes and mounts end with it. There it returns,
# with an empty directory $work.
isolate() {
	if [ $$ != 1 ] || [ -z "${cgroup:-}" ]; then
		work=$(mktemp -d) cgroup=$(own_cgroup)/cpnode-test-$$
		mkdir "$cgroup"
		trap 'rm -rf "$work"; find "$cgroup" -depth -type d -delete' EXIT
		work=$work cgroup=$cgroup unshare --mount --net --pid --kill-child --mount-proc "$@"
		exit
	fi
	trap '[ $? = 0 ] || show_logs' EXIT
	trap 'exit 130' INT TERM
	unset "${!CPNODE_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
	mount -t tmpfs tmpfs /run
	ip link set lo up
	ip link add lan up type bridge
	ip address add 192.0.2.1/24 dev lan
	echo "127.0.0.1 localhost $HOSTNAME" >"$work/hosts"
	mount --bind "$work/hosts" /etc/hosts
	machines=()
}

show_logs() {
	for name in "${machines[@]}"; do
		echo "-- $name"
		on "$name" journalctl --no-pager -o cat -n 15 -u 'cpnode*' || tail "$work/$name.console"
	done >&2
}

make_root() {
	local root=$work/$1 layer=/run/layers/$1 units=$work/$1/etc/systemd/system
	mkdir -p "$root"/{usr,root,var/{log,tmp,lib/dpkg}} "$units" "$layer"/{upper,work}
	mount -t overlay overlay -o "lowerdir=${BASE:-}/usr,upperdir=$layer/upper,workdir=$layer/work" "$root/usr"
	ln -s usr/{bin,sbin,lib,lib64} "$root"
	echo root:x:0:0::/root:/bin/sh >"$root/etc/passwd"
	echo root:x:0: >"$root/etc/group"
	systemd-id128 new >"$root/etc/machine-id"
	# Nothing starts but the journal, whatever is installed in /usr.
	rm -rf "$root"/usr/lib/systemd/{system/*.wants,system-generators}
	printf '[Unit]\nWants=basic.target systemd-journald.service\n' >"$units/default.target"
}

# connect NAME makes a network namespace that the others reach by that name.
connect() {
	local address=192.0.2.$(($(wc -l </etc/hosts) + 1))
	echo "$address $*" >>"$work/hosts"
	ip netns add "$1"
	ip link add "$1" up master lan type veth peer eth0 netns "$1"
	ip -n "$1" address add "$address/24" dev eth0
	ip -n "$1" link set eth0 up
	ip -n "$1" link set lo up
}

# boot NAME [OPTION of systemd-nspawn...]
boot() {
	make_root "$1"
	connect "$1"
	machines+=("$1")
	mkdir "$cgroup/$1"
	(
		echo 0 >"$cgroup/$1/cgroup.procs"
		# The machine sees no control group but its own.
		exec unshare --cgroup --pid --fork --mount-proc \
			sh -c 'mount -t tmpfs none /sys/fs/cgroup && mount -t cgroup2 none /sys/fs/cgroup && "$@"; exit' - \
			systemd-nspawn --boot --directory "$work/$1" --register=no --keep-unit --link-journal=no --resolv-conf=off \
			--timezone=off --network-namespace-path "/run/netns/$1" --bind-ro "$work/hosts:/etc/hosts" "${@:2}"
	) </dev/null >"$work/$1.console" 2>&1 &
	await on "$1" systemctl is-active default.target
}

# destroy NAME takes a machine away without a shutdown, and with its disk. The next one of that name has another address.
destroy() {
	local init hosts
	read -r init <"$cgroup/$1/payload/init.scope/cgroup.procs"
	kill -KILL "$init"
	await grep -x 'populated 0' "$cgroup/$1/cgroup.events"
	find "${cgroup:?}/$1" -depth -type d -delete
	ip link delete "$1"
	ip netns delete "$1"
	umount "$work/$1/usr"
	rm -rf "${work:?}/$1" "/run/layers/$1"
	hosts=$(sed "/ $1\$/s/.*/# gone/" "$work/hosts") # the file is mounted, so it must not be replaced
	echo "$hosts" >"$work/hosts"
	mapfile -t machines < <(printf '%s\n' "${machines[@]}" | grep -vxF "$1")
}

# on NAME COMMAND... runs a command as root of a machine.
on() {
	local init
	read -r init <"$cgroup/$1/payload/init.scope/cgroup.procs" &&
		nsenter --all --target "$init" env -i -C /root PATH=/usr/sbin:/usr/bin HOME=/root "${@:2}"
}
