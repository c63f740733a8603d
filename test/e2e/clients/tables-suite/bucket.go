//go:build ignore

// bucket DIRECTORY SECRET-FILE runs an S3 server until its input ends, and prints the flags that a node needs for it.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/cpnode/cpnode/objectstore/s3server"
)

func main() {
	server, err := s3server.New(os.Args[1])
	if err == nil {
		err = server.Start()
	}
	if err == nil {
		err = errors.Join(serve(server, os.Args[2]), server.Kill())
	}
	if err != nil {
		log.Fatal(err)
	}
}

func serve(server *s3server.Server, secretFile string) error {
	s3, err := server.MakeBucket(context.Background(), "records")
	if err != nil {
		return err
	}
	if err := os.WriteFile(secretFile, []byte(s3.SecretKey), 0o600); err != nil {
		return err
	}
	fmt.Println("--object.store.type s3 --object.store.endpoint", s3.Endpoint, "--object.store.bucket", s3.Bucket,
		"--object.store.region", s3.Region, "--object.store.access.key", s3.AccessKey, "--object.store.secret.key.file", secretFile)
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}
