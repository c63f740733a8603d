# shellcheck shell=bash
# What the guide assumes: three hosts, a bucket on S3, and an administrator's machine with the release in dist/.
. deploy/test/machines.sh
. test/e2e/manual/follow.sh
repo=$PWD
lack=$(lacking)
[ -z "$lack" ] || fail "this test needs $lack"

# The variables stand in for the role of a machine on AWS.
aws_role=(AWS_ENDPOINT_URL=http://192.0.2.1:9000 AWS_REGION=us-east-1 AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret)

# ssh logs in as an ordinary user, so a command that lacks its sudo fails. The two capabilities serve only the stand-in for sudo.
ssh() {
	[ "$1" != -t ] || shift
	on "$1" setpriv --reuid 1000 --regid 1000 --clear-groups --inh-caps +setuid,+setgid --ambient-caps +setuid,+setgid \
		env -C /home/ada HOME=/home/ada "${aws_role[@]}" sh -c "${*:2}"
}
kcat() { timeout 60 kcat "$@"; }
create_bucket() { curl -fsS -X PUT "http://192.0.2.1:9000/$1"; }
destroy_bucket() { curl -fsS -X DELETE "http://192.0.2.1:9000/$1"; }

# scp FILE HOST:FILE
# shellcheck disable=SC2029
scp() { ssh "${2%%:*}" "cat >${2#*:}" <"$1"; }

host() {
	boot "$1"
	on "$1" systemctl set-environment "${aws_role[@]}"
	on "$1" sh -c 'echo ada:x:1000:1000::/home/ada:/bin/sh >>/etc/passwd && echo ada:x:1000: >>/etc/group'
	on "$1" install -d -o 1000 -g 1000 /home/ada
	printf '%s\n' '#!/bin/sh' 'exec setpriv --reuid 0 --regid 0 --clear-groups "$@"' |
		on "$1" sh -c 'rm -f /usr/bin/sudo && cat >/usr/bin/sudo && chmod 755 /usr/bin/sudo'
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
	"$repo/bin/deploy-buckets" 192.0.2.1:9000 &
	disown
	await create_bucket records
	for name in cpnode-{a,b,c}; do
		host "$name"
	done
	agree_to_prompts
	mkdir "$work/desk"
	cd "$work/desk" || exit
	ln -s "$repo/dist" .
	export XDG_CONFIG_HOME=$work/config "${aws_role[@]}"
	follow docs/guide/deploying.md Install
	follow docs/guide/deploying.md 'Copy the files to a host'
}
