package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// BeginSwitchRequest moves every `CLASSIC` partition to `SWITCH_PENDING` with a new leader epoch, and sets
// `diskless.enable`. It changes nothing if all partitions are already switching. It returns `INVALID_REQUEST` in these
// cases:
//
//   - The topic was created as diskless, has no partitions, allows unclean election, or has no remote storage.
//   - A partition has no leader, or has replicas outside the ISR. `message` names the partition.
//   - From feature level 3, a partition's leader was elected uncleanly, so remote storage may list records that the log has
//     lost. Call override-switch with `remote_cleaned` first. Elections at a lower level were not recorded, so check remote
//     storage yourself.
type BeginSwitchRequest struct {
	TopicID store.TopicID `json:"topic_id"`
}

// BeginSwitchResponse says whether every partition is in the switch now; Message says
// why not, and names the partition.
type BeginSwitchResponse struct {
	Error   Code   `json:"error"`
	Message string `json:"message,omitzero" doc:"Human-readable error message."`
}

// WithoutMessage is the answer as a trace has it.
func (r *BeginSwitchResponse) WithoutMessage() any { return &BeginSwitchResponse{Error: r.Error} }

// Validate has nothing to check beyond the field's bounds.
func (*BeginSwitchRequest) Validate(Limits) error { return nil }

// Begin logs one entry for the whole topic, whose registrations register-partitions bounds.
func (r *BeginSwitchRequest) Begin(Settings) Steps { return logWhole(r) }

func (r *BeginSwitchRequest) decide(tx *store.ReadTx, _ int64) (change[*BeginSwitchResponse], error) {
	t, ok, err := tx.Topic(r.TopicID)
	switch {
	case err != nil:
		return change[*BeginSwitchResponse]{}, err
	case !ok || t.Deleted:
		return notBegun(UnknownTopicID, "there is no such topic")
	case t.Migration != nil:
		return (&migratingTopic{*t.Migration, r.TopicID, t}).beginSwitch()
	case t.Origin != store.OriginClassic:
		return notBegun(InvalidRequest, "the topic was born diskless")
	case t.Registrations == 0:
		return notBegun(InvalidRequest, "the topic has no partitions")
	}
	classic, problem, err := r.classic(tx)
	switch {
	case err != nil:
		return change[*BeginSwitchResponse]{}, err
	case len(classic) == 0: // all are in the switch
		return change[*BeginSwitchResponse]{answer: &BeginSwitchResponse{Error: None}}, nil
	case topicconfig.UncleanLeaderElection.Of(t.Config):
		return notBegun(InvalidRequest, "the topic allows unclean election, which could lose the prefix")
	case !topicconfig.RemoteStorageEnable.Of(t.Config):
		return notBegun(InvalidRequest, "the topic has no remote storage to keep the prefix")
	case problem != "":
		return notBegun(InvalidRequest, problem)
	}
	return change[*BeginSwitchResponse]{&BeginSwitchResponse{Error: None}, func(tx *store.WriteTx) error {
		return r.write(tx, classic)
	}}, nil
}

func notBegun(code Code, why string) (change[*BeginSwitchResponse], error) {
	return change[*BeginSwitchResponse]{answer: &BeginSwitchResponse{Error: code, Message: why}}, nil
}

// classic is the partitions that are not in the switch yet, and what is wrong with the
// first that cannot be.
func (r *BeginSwitchRequest) classic(tx *store.ReadTx) (all []partition, problem string, err error) {
	err = eachPartition(tx, r.TopicID, func(p *partition) bool {
		if p.state() != StateClassic {
			return true
		}
		all = append(all, *p)
		switch {
		case problem != "":
		case p.reg.Leader == store.NoLeader:
			problem = fmt.Sprintf("partition %d has no leader", p.key.Partition)
		case p.reg.TwoLineages:
			problem = fmt.Sprintf("partition %d: an unclean election may have lost records that remote storage still lists; "+
				"delete those there, then: cpnode switch override TOPIC %d --remote-cleaned", p.key.Partition, p.key.Partition)
		case len(p.reg.ISR) < len(p.reg.Replicas):
			problem = fmt.Sprintf("partition %d: of its replicas %v only %v are in sync", p.key.Partition, p.reg.Replicas, p.reg.ISR)
		}
		return true
	})
	return all, problem, err
}

func (r *BeginSwitchRequest) write(tx *store.WriteTx, classic []partition) error {
	for i := range classic {
		reg := classic[i].reg
		reg.ClassicToDisklessStartOffset = store.SwitchPending
		if err := classic[i].put(tx, reg, true); err != nil {
			return err
		}
	}
	return setConfig(tx, r.TopicID, topicconfig.DisklessEnable.Name, "true")
}

// setConfig sets one key of a topic's config.
func setConfig(tx *store.WriteTx, id store.TopicID, key, value string) error {
	t, _, err := tx.Topic(id)
	if err != nil {
		return err
	}
	config, changed := mergedConfig(t.Config, map[string]string{key: value})
	if !changed {
		return nil
	}
	t.Config = config
	return tx.PutTopic(id, t)
}
