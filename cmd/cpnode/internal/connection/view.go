package connection

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
)

// View is what a node says that the user of a command sees. The web UI goes by the same.
type View struct {
	console.Viewer
	// Known is false if no node has said it. The command then makes its usual requests, whose errors tell what is wrong.
	Known bool
}

// ViewOf asks for the view of a client's user. The client may be nil.
func ViewOf(ctx context.Context, client *api.Client) *View { return ViewOfTopic(ctx, client, "") }

// ViewOfTopic also asks what the user may do with a topic.
func ViewOfTopic(ctx context.Context, client *api.Client, topic string) *View {
	if client == nil {
		return &View{}
	}
	// A node responds from memory. The command's own request follows, and would wait for a frozen node a second time.
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	viewer, err := client.Viewer(ctx, &console.ViewerRequest{Topic: topic})
	if err != nil {
		return &View{}
	}
	return &View{Viewer: *viewer, Known: true}
}

// LacksCluster reports whether the user is known to have no permission to describe the cluster.
func (v *View) LacksCluster() bool { return v.Known && !v.SeesCluster }

// LacksRead reports whether the user is known to have no permission to read the topic of ViewOfTopic.
func (v *View) LacksRead() bool { return v.Known && !slices.Contains(v.Actions, "read-records") }

// ReadOptions give such a user their part of a read that is about the whole cluster. Other users get all of it, from the leader.
func (v *View) ReadOptions() []api.Option {
	if v.LacksCluster() {
		return []api.Option{api.Visible()}
	}
	return nil
}

// HidesTopics reports whether a read with ReadOptions may leave topics out.
func (v *View) HidesTopics() bool { return v.LacksCluster() && !v.SeesAllTopics }

// NotePartial says that a list has only what the user may describe. It does not tell whether there is more.
func NotePartial(cmd *cobra.Command, what string) {
	fmt.Fprintf(cmd.ErrOrStderr(), "note: only %s that you may describe; there may be others\n", what)
}

// SharesView reports whether a view that s.HTTP has got is also that of the Kafka client. Each can have its own credentials, and its
// own addresses.
func (s *KafkaSession) SharesView(ctx context.Context, v *View) bool {
	hasOneLogin := s.Flags.Properties == "" && s.Flags.Login.DataDir == ""
	isSameUser := hasOneLogin || v.User == "User:"+s.config.User
	if !v.Known || !isSameUser {
		return false
	}
	if len(s.config.Brokers) == 0 { // the node has named them
		return true
	}
	id, err := s.ClusterID(ctx)
	return err == nil && id == v.ClusterID
}

// groupTypesAtNode fails unless the session has a node of the brokers' cluster, with the same user.
func (s *KafkaSession) groupTypesAtNode(ctx context.Context, group string) (*console.GroupTypes, error) {
	if !s.SharesView(ctx, ViewOf(ctx, s.HTTP)) {
		return nil, errors.New("no node is known")
	}
	return s.HTTP.GroupTypes(ctx, group)
}

// MayBeLoggedIn reports whether the Kafka client has credentials, or TLS, with which it may present a certificate.
func (s *KafkaSession) MayBeLoggedIn() bool { return s.config.LogsIn() || s.config.TLS != nil }
