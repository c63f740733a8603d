"""query.py -c SQL does what DuckDB's command line does, with extensions that were installed beforehand instead of downloaded."""
import sys
from pathlib import Path

import duckdb


def main() -> None:
    db = duckdb.connect(config={"autoinstall_known_extensions": False})
    for name in "avro", "httpfs", "iceberg":
        db.load_extension(str(next(Path(__file__).parent.glob(f"lib/duckdb_extension_{name}/extensions/*/*.duckdb_extension"))))
    db.sql(sys.argv[2]).show()


if __name__ == "__main__":
    main()
