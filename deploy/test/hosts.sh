# shellcheck shell=bash
# What the guide assumes: three hosts, a bucket on S3, and an administrator's machine with the release in dist/.
. deploy/test/machines.sh
. test/manual/follow.sh
repo=$PWD
lack=$(lacking)
[ -z "$lack" ] || fail "this test needs $lack"

# The variables stand in for the role of a machine on AWS.
aws_role=(AWS_ENDPOINT_URL=http://192.0.2.1:9000 AWS_REGION=us-east-1 AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret)

ssh() {
	[ "$1" != -t ] || shift
	on "${1#root@}" env "${aws_role[@]}" sh -c "${*:2}"
}
kcat() { timeout 60 kcat "$@"; }

# scp [-r] FILE... HOST:TARGET, where TARGET is a directory that ends in a slash, or a file.
scp() {
	[ "$1" != -r ] || shift
	local host=${*: -1} file
	local target=${host#*:}
	for file in "${@:1:$#-1}"; do
		if [[ $target = */ ]]; then
			copy_into "$file" "${host%%:*}" "$target"
		else
			ssh "${host%%:*}" "cat >$target" <"$file"
		fi
	done
}

# As with scp, a file that exists keeps its owner and mode, and a new one gets the mode of the original.
copy_into() {
	local name=${1##*/} inner
	if [ -d "$1" ]; then
		ssh "$2" "mkdir -p -m $(stat -c %a "$1") $3$name"
		for inner in "$1"/*; do copy_into "$inner" "$2" "$3$name/"; done
	else
		ssh "$2" "[ -e $3$name ] || install -m $(stat -c %a "$1") /dev/null $3$name; cat >$3$name" <"$1"
	fi
}

host() {
	boot "$1"
	on "$1" systemctl set-environment "${aws_role[@]}"
}

# agree_to_prompts makes a terminal at which somebody answers yes.
agree_to_prompts() {
	{ printf 'y\n%.0s' {1..50} && sleep infinity; } | script -qc "tty >$work/tty; sleep infinity" /dev/null >/dev/null &
	disown
	await test -s "$work/tty"
	terminal=$(<"$work/tty")
}

three_hosts() {
	exec 9>&2 # a block that fails ends the test while its output is redirected
	trap '[ $? = 0 ] || { cat "$work/block"; tail -n 20 "$work/said"; show_logs; } >&9 2>&9' EXIT
	"$repo/bin/slow-bucket" "$work/secret" 192.0.2.1:9000 >/dev/null &
	disown
	for name in cpnode-{a,b,c}; do
		host "$name"
	done
	agree_to_prompts
	mkdir "$work/desk"
	cd "$work/desk" || exit
	ln -s "$repo/dist" .
	export XDG_CONFIG_HOME=$work/config "${aws_role[@]}"
	follow docs/guide/deploying.md Install
}
