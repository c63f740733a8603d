package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/server/localcluster"
)

// victim is the broker that a trial's fault hits.
type victim struct {
	name, addr string
	// zone is the zone of the measured clients, and otherZone that of the benchmark's own clients.
	zone, otherZone string
}

func (v victim) listensAt(host string, port int32) bool {
	return net.JoinHostPort(host, fmt.Sprint(port)) == v.addr
}

// victims controls the brokers of a cluster. All methods but choose concern the victim that was chosen last.
type victims interface {
	// choose returns a broker, after giving it the role.
	choose(context.Context, victimRole) (victim, error)
	// check fails if the victim has lost its role.
	check(context.Context) error
	kill() error
	freeze() error
	// restart replaces the victim's process, and returns when all brokers list the victim.
	restart(context.Context) error
}

// cpnodeVictims always chooses the same broker, and moves the Raft leadership to or from that broker.
type cpnodeVictims struct {
	*peer
	plane      *api.Client
	candidates []*localcluster.Node // one for each zone
	index      int                  // of the victim among them
	converts   bool                 // the victim must be the broker that converts the table
	role       victimRole
}

var _ victims = (*cpnodeVictims)(nil)

const tableCommitsSeries = "cpnode_table_commits_total"

func (v *cpnodeVictims) process() *localcluster.Node { return v.candidates[v.index] }

func (v *cpnodeVictims) otherZone() string { return zones[(v.index+1)%len(zones)] }

// aimAtConverter makes the broker that commits the cluster's only table the victim.
func (v *cpnodeVictims) aimAtConverter(ctx context.Context) error {
	v.converts = true
	return localcluster.Eventually(ctx, "the first commit of the table", func() (bool, error) {
		v.index = (v.index + 1) % len(v.candidates)
		metrics, err := v.process().Metrics(ctx)
		return metrics[tableCommitsSeries] > 0, err
	})
}

func (v *cpnodeVictims) choose(ctx context.Context, role victimRole) (victim, error) {
	v.role = role
	successor := v.otherZone() // a node's ID is its zone
	if role == leaderVictim {
		successor = v.process().ID
	}
	var rejected error
	err := localcluster.Eventually(ctx, "the victim to be a "+string(role), func() (bool, error) {
		hasRole, err := v.hasRole(ctx)
		if err == nil && !hasRole {
			_, rejected = v.plane.ClusterTransfer(ctx, &api.ClusterTransferRequest{NodeID: successor})
		}
		return hasRole, err
	})
	if err != nil {
		return victim{}, errors.Join(err, rejected)
	}
	return victim{name: v.process().Log, addr: v.addrs[v.index], zone: zones[v.index], otherZone: v.otherZone()}, nil
}

func (v *cpnodeVictims) hasRole(ctx context.Context) (bool, error) {
	leader, err := v.cluster.Leader(ctx)
	return (leader == v.process()) == (v.role == leaderVictim), err
}

func (v *cpnodeVictims) check(ctx context.Context) error {
	if hasRole, err := v.hasRole(ctx); err != nil || !hasRole {
		return errors.Join(fmt.Errorf("the victim is no longer a %s", v.role), err)
	}
	// The counter starts at zero with each process.
	return localcluster.Eventually(ctx, "the victim to convert the table", func() (bool, error) {
		metrics, err := v.process().Metrics(ctx)
		return !v.converts || metrics[tableCommitsSeries] > 0, err
	})
}

func (v *cpnodeVictims) kill() error {
	v.process().Kill()
	return nil
}

func (v *cpnodeVictims) freeze() error { return v.process().Pause() }

func (v *cpnodeVictims) restart(ctx context.Context) error {
	v.process().Kill() // a frozen process never continues, like a machine that has vanished
	if err := errors.Join(v.process().Start(), v.process().AwaitReady(ctx)); err != nil {
		return err
	}
	v.watchNodes()
	return v.awaitMetadata(ctx)
}

// kafkaVictims chooses a broker that is not the active controller, which is Apache Kafka's better case.
type kafkaVictims struct {
	*peer
	admin *kadm.Client
	id    int // the first broker has 1
}

var _ victims = (*kafkaVictims)(nil)

func (v *kafkaVictims) choose(ctx context.Context, _ victimRole) (victim, error) {
	controller, err := v.activeController(ctx)
	if err != nil {
		return victim{}, err
	}
	v.id = controller%len(v.addrs) + 1
	return victim{name: fmt.Sprintf("%s/%d.log", v.dir, v.id), addr: v.addrs[v.id-1], zone: zones[0], otherZone: zones[1]}, nil
}

func (v *kafkaVictims) activeController(ctx context.Context) (id int, _ error) {
	c, err := v.newClient(anyZone)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	response, err := request.RequestWith(ctx, c)
	if err != nil {
		return 0, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 || response.Topics[0].Partitions[0].LeaderID < 1 {
		return 0, fmt.Errorf("DescribeQuorum reports no active controller: %+v", response)
	}
	return int(response.Topics[0].Partitions[0].LeaderID), nil
}

func (v *kafkaVictims) check(ctx context.Context) error {
	if controller, err := v.activeController(ctx); err != nil || controller != v.id {
		return err
	}
	return errors.New("the victim has become the active controller")
}

func (v *kafkaVictims) kill() error { return syscall.Kill(v.pids[v.id-1], syscall.SIGKILL) }

func (v *kafkaVictims) freeze() error { return syscall.Kill(v.pids[v.id-1], syscall.SIGSTOP) }

// restart also returns the victim's partitions to it, and with them its share of the coordinators.
func (v *kafkaVictims) restart(ctx context.Context) (err error) {
	if _, err := v.run.script(ctx, nil, "revive", v.dir, fmt.Sprint(v.id)); err != nil {
		return err
	}
	if v.pids, err = readPIDs(v.dir); err != nil {
		return err
	}
	if err := v.awaitMetadata(ctx); err != nil {
		return err
	}
	return localcluster.Eventually(ctx, "the preferred leaders", func() (bool, error) {
		// An election fails for a partition whose preferred replica has not caught up, so only the metadata counts.
		_, _ = v.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		metadata, err := v.admin.Metadata(ctx)
		for _, topic := range metadata.Topics {
			if slices.ContainsFunc(topic.Partitions.Sorted(), isUnsettled) {
				return false, err
			}
		}
		return true, err
	})
}

func isUnsettled(p kadm.PartitionDetail) bool {
	return len(p.Replicas) == 0 || p.Leader != p.Replicas[0] || len(p.ISR) < len(p.Replicas)
}
