package largecluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// command runs cpnode with space-separated arguments, and returns the CPU time of that process.
func (c *Cluster) command(ctx context.Context, user, arguments string) (time.Duration, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, c.Binary, strings.Fields(arguments)...)
	cmd.Dir = c.Dir
	cmd.Env = []string{"HOME=" + c.Dir, "CPNODE_ENDPOINTS=" + c.URL, "CPNODE_USER=" + user, "CPNODE_PASSWORD_FILE=" + passwordFile}
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return 0, fmt.Errorf("cpnode %s: %w: %.300s", arguments, err, stderr.String())
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

// Upgrade enables the features of the node's release, after the node has run an earlier one.
func (c *Cluster) Upgrade(ctx context.Context) error {
	_, err := c.command(ctx, adminUser, "cluster upgrade --yes")
	return err
}

// request sends an HTTP request, and discards the response.
func (c *Cluster) request(ctx context.Context, user, method, path, body string) error {
	request, err := http.NewRequestWithContext(ctx, method, c.URL+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.SetBasicAuth(user, password)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("X-Cpnode-Page", "1") // the web UI's actions require it
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		message, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s %s: %s: %.300s", method, path, response.Status, message)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// send passes a Kafka request to the node unchanged, without the client library's routing, caching and splitting.
func (c *Cluster) send(ctx context.Context, user string, request kmsg.Request) (kmsg.Response, error) {
	return c.kafka[user].SeedBrokers()[0].Request(ctx, request)
}

// checked returns err, or else the first error code in a response of Kafka or of the control plane.
func checked[Response any](response Response, err error) error {
	if err != nil {
		return err
	}
	return firstError(reflect.ValueOf(response), nil)
}

// firstError searches a response for an error code other than the expected ones.
func firstError(v reflect.Value, expected []*kerr.Error) error {
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() == reflect.Struct; i++ {
			if err := firstError(v.Index(i), expected); err != nil {
				return err
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if err := errorInField(v, i, expected); err != nil {
				return err
			}
		}
	}
	return nil
}

func errorInField(parent reflect.Value, i int, expected []*kerr.Error) error {
	field := parent.Field(i)
	if field.Type() == reflect.TypeFor[ops.Code]() && field.Interface() != ops.None {
		return fmt.Errorf("%s: %v", parent.Type().Name(), field.Interface())
	}
	if field.Kind() == reflect.Int16 && field.Int() != 0 && parent.Type().Field(i).Name == "ErrorCode" {
		if err := kerr.TypedErrorForCode(int16(field.Int())); !slices.Contains(expected, err) {
			return fmt.Errorf("%s: %w", parent.Type().Name(), err)
		}
	}
	return firstError(field, expected)
}
