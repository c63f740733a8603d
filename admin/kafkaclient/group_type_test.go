package kafkaclient

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// rejectConfigs responds to each request with version 0 of a DescribeConfigs response that has an error code.
func rejectConfigs(conn net.Conn, code int16) {
	defer conn.Close()
	response := &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{ErrorCode: code}}}
	for size := uint32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		body := response.AppendTo(request[4:8]) // the correlation id
		_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}
}

func TestANewGroupGetsItsTypeFromBrokersWithoutGroupConfigs(t *testing.T) {
	for _, rejection := range []*kerr.Error{kerr.InvalidRequest, kerr.UnsupportedVersion} {
		versions := &kversion.Versions{}
		versions.SetMaxKeyVersion(kmsg.DescribeConfigs.Int16(), 0)
		kafka, err := kgo.NewClient(kgo.MaxVersions(versions), kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
			client, broker := net.Pipe()
			go rejectConfigs(broker, rejection.Code)
			return client, nil
		}))
		require.NoError(t, err)
		t.Cleanup(kafka.Close)
		plan := &Reset{Group: "g"}
		require.NoError(t, (&Client{kafka: kafka}).chooseType(t.Context(), plan, nil, false))
		require.Equal(t, &Reset{Group: "g"}, plan)
	}
}

func TestAChosenTypeNeedsNoRequestToTheBrokers(t *testing.T) {
	for _, share := range []bool{false, true} {
		plan := &Reset{Group: "g"}
		require.NoError(t, new(Client).chooseType(t.Context(), plan, &share, !share))
		require.Equal(t, share, plan.Share)
	}
}
