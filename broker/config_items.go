package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The items of the requests on configs, which topics and groups have in common.

type (
	configEntry   = kmsg.DescribeConfigsResponseResourceConfig
	configSynonym = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym
)

type configOp = kmsg.IncrementalAlterConfigsRequestResourceConfig

// configChange is what a request asks for one resource.
type configChange struct {
	configResource
	ops      []configOp
	replaces bool // keys that ops do not name go back to their defaults
}

// check validates what does not depend on the type of the resource.
func (change *configChange) check() itemStatus {
	twice := repeated(change.ops, func(op *configOp) string { return op.Name })
	for _, op := range change.ops {
		switch {
		case twice[op.Name]:
			return errorStatus(kerr.InvalidRequest, op.Name+": duplicate config key")
		case op.Value == nil && op.Op != kmsg.IncrementalAlterConfigOpDelete:
			return errorStatus(kerr.InvalidRequest, op.Name+": the value is null")
		case op.Op < kmsg.IncrementalAlterConfigOpSet || op.Op > kmsg.IncrementalAlterConfigOpSubtract:
			return errorStatus(kerr.InvalidRequest, op.Name+": the operation must be SET, DELETE, APPEND or SUBTRACT")
		}
	}
	return itemStatus{}
}
