package convert

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// Below feature level 13, {"log.level": 3} and {"log": {"level": 3}} got a column each. A widening cannot join columns of different
// structs, so an audit finds such fields, and the table reports them.

// UnauditedForms returns the paths whose forms may be one field, and that no audit has examined.
func UnauditedForms(table *iceberg.Table) []*columns.Forms {
	return slices.DeleteFunc(table.Schema().SeveralForms(), func(f *columns.Forms) bool {
		_, isAudited := table.Missed.Forms[f.Path]
		return isAudited || !f.MayBeOneField
	})
}

// auditForms returns the new value of missed.Ledger.Forms. The forms of a path count as one field, unless a sampled row has two of them.
func auditForms(ctx context.Context, job *Job) (map[string]bool, error) {
	a := formAudit{forms: UnauditedForms(job.Base), isOneField: map[string]bool{}}
	if len(a.forms) == 0 || !job.Schema.OneColumnPerField {
		return job.Base.Missed.Forms, nil
	}
	maps.Copy(a.isOneField, job.Base.Missed.Forms)
	var leaves []*columns.Column
	for _, f := range a.forms {
		a.isOneField[f.Path] = true
		for _, c := range f.Columns {
			leaves = append(leaves, c.Leaves()...)
		}
	}
	selected := job.Base.Schema().Root.Select(func(c *columns.Column) bool { return slices.Contains(leaves, c) })
	var files, rows int
	err := job.Folder.EachFile(ctx, job.Base, 0, func(e *iceberg.Entry) error {
		files++
		if files > maxAuditedFiles || rows >= maxAuditedRows {
			return errSearchDone
		}
		return job.Folder.Scan(ctx, &e.File, selected, datafile.Selection{}, func(row *iceberg.Row) error {
			rows++
			a.observeScope(row.Type, &row.Value)
			return nil
		})
	})
	// A corrupt file is reported separately.
	if _, isDamage := errors.AsType[*iceberg.Damage](err); isDamage || errors.Is(err, errSearchDone) {
		return a.isOneField, nil
	}
	return a.isOneField, err
}

type formAudit struct {
	forms      []*columns.Forms
	isOneField map[string]bool
}

// observeScope checks a row, or an element of a list, for values in two forms of a path.
func (a *formAudit) observeScope(t *datum.Type, v *datum.Value) {
	filled := a.appendFilled(nil, t, v)
	for _, f := range a.forms {
		if f.HasSeveral(func(c *columns.Column) bool { return slices.Contains(filled, c.ID) }) {
			a.isOneField[f.Path] = false
		}
	}
}

// appendFilled appends the ids of the columns with a value within the scope of v, and observes the scopes within v.
func (a *formAudit) appendFilled(ids []int, t *datum.Type, v *datum.Value) []int {
	for i := range v.Items {
		switch item := &v.Items[i]; {
		case !item.Present:
		case t.Kind == datum.List:
			a.observeScope(t.Fields[0].Type, item)
		case t.Kind == datum.Struct:
			ids = a.appendFilled(append(ids, t.Fields[i].ColumnID), t.Fields[i].Type, item)
		}
	}
	return ids
}
