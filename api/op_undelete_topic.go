package api

import (
	"context"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// runUndeleteTopic rejects a new name under which a topic's records would escape a deny ACL, since ACLs refer to names.
func runUndeleteTopic(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	r := req.(*ops.UndeleteTopicRequest)
	if r.TopicName == "" {
		return runWrite(ctx, e, req, read)
	}
	var topic store.Topic
	var denials []ops.ACL
	_, err := e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Linearizable}, func(tx *store.ReadTx) (err error) {
		if topic, _, err = tx.Topic(r.TopicID); err != nil {
			return err
		}
		return tx.ACLs(func(acl store.ACL) {
			if acl.Permission == ops.Deny && acl.ResourceType == ops.ResourceTopic {
				denials = append(denials, ops.ACL(acl))
			}
		})
	})
	if err != nil {
		return nil, Info{}, err
	}
	if escaped := escapedDenials(denials, topic.Name, r.TopicName); topic.InTrash() && len(escaped) > 0 {
		return nil, Info{}, ops.Errorf(ops.InvalidRequest,
			"topic_name: deny ACLs of the topic's old name do not cover %s (%s): add the same ACLs for %[1]s first",
			r.TopicName, strings.Join(escaped, ", "))
	}
	return runWrite(ctx, e, req, read)
}

// escapedDenials describes up to ten of the denials of oldName for which newName has no denial that is at least as wide.
func escapedDenials(denials []ops.ACL, oldName, newName string) (escaped []string) {
	const maxDescribed = 10
	ofNewName := slices.DeleteFunc(slices.Clone(denials), func(acl ops.ACL) bool { return !acl.Covers(newName) })
	for _, old := range denials {
		includesOld := func(acl ops.ACL) bool {
			return (acl.Principal == old.Principal || acl.Principal == "User:"+ops.Wildcard) &&
				(acl.Operation == old.Operation || acl.Operation == string(access.All)) &&
				(acl.Host == old.Host || acl.Host == ops.Wildcard)
		}
		if len(escaped) < maxDescribed && old.Covers(oldName) && !slices.ContainsFunc(ofNewName, includesOld) {
			escaped = append(escaped, strings.ToLower(old.Operation)+" for "+old.Principal)
		}
	}
	return escaped
}
