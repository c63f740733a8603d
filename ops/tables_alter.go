package ops

import (
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/store"
)

// AlterTableRequest renames an Iceberg table, or requests that its broker rewrite the table so that each field has one column.
// It returns `DUPLICATE_RESOURCE` if another table has the name.
type AlterTableRequest struct {
	TableID store.TableID `json:"table_id"`
	Name    string        `json:"name" default:"" maxlen:"200" doc:"The new name, of lower-case letters, digits and underscores; empty = no change."`
	Rewrite bool          `json:"rewrite" default:"false" doc:"Increases rewrites by one. The rewrite has ended when rewritten reaches the new value."`

	ForgetGlue bool `json:"forget_glue,omitzero" default:"false" doc:"Stops tracking the table's entry in AWS Glue, so that no erasure waits for Glue."`
}

// Validate requires a name that engines can use.
func (r *AlterTableRequest) Validate(Limits) error {
	if strings.Trim(r.Name, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
		return invalid("name", "must contain only lower-case letters, digits and underscores")
	}
	return nil
}

// Begin returns steps that log one entry, or none if nothing would change.
func (r *AlterTableRequest) Begin(Settings) Steps { return stepsForRequest(r) }

func (r *AlterTableRequest) decide(tx *store.ReadTx, _ int64) (tableDecision, error) {
	t, exists, err := tx.Table(r.TableID)
	onlyForgets := r.ForgetGlue && r.Name == "" && !r.Rewrite // Glue may still have a dropped table
	if err != nil || !exists || (t.PurgeAt != 0 && !onlyForgets) {
		return rejectTableChange(ResourceNotFound, noSuchTable), err
	}
	renames := r.Name != "" && r.Name != t.Name
	forgets := r.ForgetGlue && t.Glue.Name != ""
	if !renames && !r.Rewrite && !forgets {
		return acceptTableChange(nil), nil
	}
	if renames {
		if _, taken, err := tx.TableByName(r.Name); taken || err != nil {
			message := fmt.Sprintf("another table is named %s; rename or drop that table first", r.Name)
			return rejectTableChange(DuplicateResource, message), err
		}
		t.Name = r.Name
	}
	if r.Rewrite {
		t.Rewrites++
	}
	if forgets {
		t.Glue = store.TableGlue{}
	}
	return putTable(r.TableID, t), nil
}
