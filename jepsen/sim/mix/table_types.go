package mix

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Declaration is when a table of plain JSON gets table.column.types. The zero value means never.
type Declaration string

// The times of a declaration.
const (
	DeclaredAtCreation Declaration = "at creation"
	DeclaredLater      Declaration = "later" // and followed by a rewrite
)

const (
	columnTypesConfig = "table.column.types"
	columnTypes       = "price:decimal(10,2),placed:timestamptz(ms)"
)

func (t *Topic) hasDeclarableFields() bool { return t.Declared != "" || t.Respelled }

// price always has a fraction, so that an inferred column never widens.
func (d *document) price() float64 { return d.amount + 0.25 }

// plainRecord returns the fields of a record of plain JSON.
func (t *topic) plainRecord(d *document) object {
	fields := d.fields()
	if !t.hasDeclarableFields() {
		return fields
	}
	fields["placed"] = d.time.UnixMilli()
	if d.isRespelled {
		fields["Price"] = d.price()
	} else {
		fields["price"] = d.price()
	}
	return fields
}

// declareTypes sets table.column.types, and requests the rewrite that applies the types.
func (a *actor) declareTypes(ctx context.Context, t *table) {
	change := []kadm.AlterConfig{{Name: columnTypesConfig, Value: new(columnTypes)}}
	must.Do(must.Get(a.admin.AlterTopicConfigs(ctx, change, t.Name))[0].Err)
	declared := a.describeTable(ctx, t)
	must.Do(must.Get(a.control.AlterTable(ctx, &ops.AlterTableRequest{TableID: declared.TableID, Rewrite: true})).Err())
	t.declaringRewrite.Store(declared.Rewrites + 1)
}

// mustHaveDeclaredTypes reports whether a version must have the declared types, and one column for all spellings.
func (t *table) mustHaveDeclaredTypes(v version) bool {
	rewrite := t.declaringRewrite.Load()
	return t.Declared == DeclaredAtCreation || (rewrite > 0 && v.Rewritten >= rewrite)
}

// wantPlaced returns the value that the column placed must have: milliseconds if the type is inferred, and microseconds if the type is
// declared. Until the declaration is certain to be applied, the column may have either type.
func (c *comparison) wantPlaced(d *document, got any) int64 {
	isDeclared := c.table.mustHaveDeclaredTypes(c.version) || (c.table.Declared == DeclaredLater && got == d.time.UnixMicro())
	if isDeclared {
		return d.time.UnixMicro()
	}
	return d.time.UnixMilli()
}

// fieldOf returns the field of a column in lower case, or "" for a column that has no field of the records. isSecond means that a query of
// the field does not read the column.
func fieldOf(column string) (field string, isSecond bool) {
	parts := columnName.FindStringSubmatch(strings.ToLower(column))
	if parts == nil {
		return "", false
	}
	return parts[1], parts[2] != ""
}
