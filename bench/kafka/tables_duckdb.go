package kafka

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// scan returns the time in which DuckDB reads every column of the table, without the time of its start.
func (u *upsertLoad) scan(ctx context.Context) (time.Duration, error) {
	t, err := u.plane.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: u.topic})
	if err != nil {
		return 0, err
	}
	home, err := exec.CommandContext(ctx, "test/clients/run", "--home", "duckdb").Output()
	if err != nil {
		return 0, fmt.Errorf("installing DuckDB, which needs the root of a checkout as the working directory: %w", err)
	}
	bucket := u.bucket.S3Config()
	setUp := fmt.Sprintf(`CREATE SECRET (TYPE s3, KEY_ID '%s', SECRET '%s', REGION '%s', ENDPOINT '%s', URL_STYLE 'path', USE_SSL false);
		ATTACH '' AS cpnode (TYPE iceberg, ENDPOINT '%s', AUTHORIZATION_TYPE 'none');`, bucket.AccessKey, bucket.SecretKey, bucket.Region,
		strings.TrimPrefix(bucket.Endpoint, "http://"), u.cluster.Nodes[0].URL()+api.CatalogPath)
	idle, err := timeDuckDB(ctx, string(bytes.TrimSpace(home)), setUp+"SELECT 1 AS ready", "ready")
	if err != nil {
		return 0, err
	}
	query := "SELECT 'rows: ' || count(*), max(hash(t)) FROM cpnode.kafka." + t.Name + " t"
	took, err := timeDuckDB(ctx, string(bytes.TrimSpace(home)), setUp+query, fmt.Sprint("rows: ", u.rows, " "))
	return took - idle, err
}

func timeDuckDB(ctx context.Context, home, sql, expected string) (time.Duration, error) {
	cmd := exec.CommandContext(ctx, "python3", "-B", filepath.Join(home, "query.py"), "-c", sql)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(home, "lib"))
	began := time.Now()
	output, err := cmd.CombinedOutput()
	if err == nil && !bytes.Contains(output, []byte(expected)) {
		err = fmt.Errorf("its result lacks %q", expected)
	}
	if err != nil {
		return 0, fmt.Errorf("DuckDB: %w: %s", err, output)
	}
	return time.Since(began), nil
}
