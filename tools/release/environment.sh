# shellcheck shell=bash
# Sourced by what makes a release, so that the user's settings cannot change the result.
umask 022
export LC_ALL=C TZ=UTC
unset GZIP TAR_OPTIONS POSIXLY_CORRECT "${!DPKG_@}"

# Of Go's settings, only those remain that choose the toolchain, or say where modules and caches are. That includes the
# settings of `go env -w`. The others, such as GOFLAGS, GOAMD64 and GOEXPERIMENT, change the code.
reset_go_settings() {
	local name kept=()
	for name in GOAUTH GOCACHE GOINSECURE GOMODCACHE GONOPROXY GONOSUMDB GOPATH GOPROXY GOSUMDB GOTMPDIR GOTOOLCHAIN; do
		kept+=("$name=$(GOFLAGS='' GOEXPERIMENT=none GOWORK=off go env "$name")")
	done
	for name in "${!GO@}" "${!CGO_@}"; do
		[[ $name = GOOGLE_* || $name = GOMAXPROCS ]] || unset "$name"
	done
	# Go's own stamp of the commit depends on the clone's tags, and on whether it is a worktree.
	export "${kept[@]}" GOENV=off GOWORK=off CGO_ENABLED=0 GOFLAGS="-mod=readonly -trimpath -buildvcs=false"
}
reset_go_settings
