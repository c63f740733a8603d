package broker

import (
	"net"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientconn"
)

// describedConfigs is a DescribeConfigs response that is encoded one resource at a time. Every topic has all keys, so the response for a
// large cluster has tens of megabytes. As kmsg's structs, and then in one growing buffer, it would take ten times as much memory.
type describedConfigs struct {
	kmsg.DescribeConfigsResponse // has the version only
	resources                    int
	chunks                       net.Buffers // the encoded resources
	size                         int         // of chunks
	scratch                      []byte
}

var _ clientconn.EncodedResponse = (*describedConfigs)(nil)

// configsChunkBytes is the capacity of all chunks but the first, which grows as needed.
const configsChunkBytes = 256 << 10

// add encodes a resource without retaining it, and returns the encoded size.
func (d *describedConfigs) add(resource kmsg.DescribeConfigsResponseResource) int {
	// kmsg encodes only whole responses, so the resource is cut out of a response that has no other.
	alone := kmsg.DescribeConfigsResponse{Version: d.Version, Resources: []kmsg.DescribeConfigsResponseResource{resource}}
	d.scratch = alone.AppendTo(d.scratch[:0])
	encoded := d.scratch[len(d.prefix(1)) : len(d.scratch)-len(d.suffix())]

	if len(d.chunks) == 0 {
		d.chunks = append(d.chunks, nil)
	} else if len(d.chunks[len(d.chunks)-1])+len(encoded) > configsChunkBytes {
		d.chunks = append(d.chunks, make([]byte, 0, configsChunkBytes))
	}
	last := &d.chunks[len(d.chunks)-1]
	*last = append(*last, encoded...)
	d.resources++
	d.size += len(encoded)
	return len(encoded)
}

// prefix returns the fields before the resources: the throttle time, and their number.
func (d *describedConfigs) prefix(resources int) []byte {
	throttleTime := kbin.AppendInt32(nil, 0)
	if d.IsFlexible() {
		return kbin.AppendCompactArrayLen(throttleTime, resources)
	}
	return kbin.AppendArrayLen(throttleTime, resources)
}

// suffix returns the fields after the resources.
func (d *describedConfigs) suffix() []byte {
	if d.IsFlexible() {
		return []byte{0} // no tagged fields
	}
	return nil
}

// Buffers implements clientconn.EncodedResponse.
func (d *describedConfigs) Buffers(header []byte) (buffers net.Buffers, size int) {
	prefix := d.prefix(d.resources)
	buffers = append(net.Buffers{header, prefix}, d.chunks...)
	if d.IsFlexible() {
		buffers = append(buffers, d.suffix())
	}
	return buffers, len(prefix) + d.size + len(d.suffix())
}

// AppendTo implements kmsg.Response.
func (d *describedConfigs) AppendTo(out []byte) []byte {
	buffers, _ := d.Buffers(nil)
	for _, b := range buffers {
		out = append(out, b...)
	}
	return out
}

// Release implements clientconn.EncodedResponse. The chunks are not reused.
func (*describedConfigs) Release() {}
