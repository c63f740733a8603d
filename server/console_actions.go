package server

import (
	"context"
	"net"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/broker/browse"
	"github.com/cpnode/cpnode/server/internal/action"
	"github.com/cpnode/cpnode/server/internal/schemaview"
)

// catchUpTimeout bounds the wait of an action for this node's state.
const catchUpTimeout = 2 * time.Second

func (s *Server) newActions(schemas *schemaview.View, records *browse.Browser) *action.Runner {
	c := action.Config{ReadOnly: s.config.UIReadOnly, Schemas: schemas, CatchUp: s.catchUp, Audit: s.plane.Guard().Record}
	c.Viewer = s.plane.ViewerOf
	c.GroupTypes = s.groupTypes
	c.Records = records.Records
	c.DeadLetters = func(group string) (*console.DeadLetters, error) { return s.deadLettersOf(group, 0) }
	if len(s.listeners.kafka) > 0 {
		c.Dial = s.dialKafkaAs
	}
	return action.NewRunner(c)
}

func (s *Server) dialKafkaAs(user *access.Identity) (net.Conn, error) {
	kafka := s.kafka.Load()
	if kafka == nil {
		return nil, errNotRegistered
	}
	return kafka.DialAs(*user), nil
}

// catchUp waits until this node's state has what the leader's has now. The web UI reads that state, so a follower would
// otherwise not find the topic that it has just created. If the wait fails, the next refresh of the page shows the change.
func (s *Server) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	_ = s.plane.CatchUp(ctx)
}
