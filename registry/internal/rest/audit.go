package rest

import (
	"encoding/json"
	"fmt"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/internal/journal"
	"github.com/cpnode/cpnode/registry/internal/records"
)

// change carries out a deletion or a change of settings, and records it in the audit log. settings are the new ones, or nil.
func (q *request) change(settings any, plan journal.Plan) error {
	err := q.update(plan)
	var details string
	if settings != nil {
		text, _ := json.Marshal(settings) // they were decoded from JSON
		details = " " + string(text)
	}
	q.guard.Record(q.caller, q.auditEvent(details, err))
	return err
}

// auditRegistration records a new version, or a registration that has failed. It is not called for a schema that the subject
// has already, which producers register at each start.
func (q *request) auditRegistration(registered *records.Schema, err error) {
	if ops.HasCode(err, ops.Unauthorized) { // the guard has recorded the denial
		return
	}
	var details string
	if err == nil {
		details = fmt.Sprintf(" version %d, id %d", registered.Version, registered.ID)
	}
	event := q.auditEvent(details, err)
	event.Routine = err != nil // a producer tries again for each record
	q.guard.Record(q.caller, event)
}

func (q *request) auditEvent(details string, err error) access.AuditEvent {
	event := access.AuditEvent{
		Kind:     access.AuditChange,
		Action:   "schema-registry",
		Resource: fmt.Sprintf("%s %q", ops.ResourceSubject, q.subject),
		Details:  fmt.Sprintf("%s %.2048s%s", q.http.Method, q.http.URL.RequestURI(), details),
		Outcome:  access.AuditOK,
	}
	if q.subject == records.Global {
		event.Resource = fmt.Sprintf("%s %q", ops.ResourceCluster, ops.ClusterName)
	}
	if err != nil {
		event.Outcome = refusalFor(err).Message
	}
	return event
}
