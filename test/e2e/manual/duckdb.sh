# shellcheck shell=bash
# Defines duckdb for the blocks of README. It needs $repo, and Python with pip.
duckdb_home=$("$repo/test/e2e/clients/run" --home duckdb)
duckdb() { PYTHONPATH=$duckdb_home/lib python3 -B "$duckdb_home/query.py" "$@"; }
