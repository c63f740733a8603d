//go:build ignore

// slow_bucket SECRET-FILE [ADDRESS] serves a bucket with S3's latency until it is killed, and prints the flags that a node needs for it.
package main

import (
	"fmt"
	"log"
	"os"

	"github.com/cpnode/cpnode/objectstore/s3sim"
)

func main() {
	config := s3sim.Config{Latency: s3sim.S3Latency()}
	if len(os.Args) > 2 {
		config.Addr = os.Args[2]
	}
	bucket, err := s3sim.Start(config)
	if err != nil {
		log.Fatal(err)
	}
	s3, secret := bucket.S3Config(), os.Args[1]
	if err := os.WriteFile(secret, []byte(s3.SecretKey), 0o600); err != nil {
		log.Fatal(err)
	}
	fmt.Println("--object.store.type s3 --object.store.endpoint", s3.Endpoint, "--object.store.bucket", s3.Bucket,
		"--object.store.access.key", s3.AccessKey, "--object.store.secret.key.file", secret)
	select {}
}
