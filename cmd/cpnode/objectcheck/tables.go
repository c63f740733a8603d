package objectcheck

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables"
)

// TableReport is the result for one Iceberg table.
type TableReport struct {
	Name string `json:"name"`
	// Checked is false for a table in another store. Its Damage is then what the leader has found.
	Checked bool     `json:"checked"`
	Damage  []string `json:"damage,omitempty"`
}

// checkTables looks for missing table files. It reports no orphans, because the leader deletes the files that no table needs.
func (c *Check) checkTables(ctx context.Context, r *Report) error {
	listed, err := c.Client.ListTables(ctx, &ops.ListTablesRequest{})
	if err != nil {
		return err
	}
	for _, t := range listed.Tables {
		if t.Version == 0 || t.PurgeAt != 0 {
			continue
		}
		report, err := c.checkTable(ctx, &t)
		if err != nil {
			return fmt.Errorf("table %s: %w", t.Name, err)
		}
		r.Tables = append(r.Tables, report)
		r.Clean = r.Clean && len(report.Damage) == 0
	}
	return nil
}

func (c *Check) checkTable(ctx context.Context, t *ops.TableInfo) (TableReport, error) {
	storeURL := strings.TrimSuffix(t.Location, "/"+path.Base(t.Location))
	report := TableReport{Name: t.Name, Checked: strings.HasSuffix(storeURL, tables.DefaultPrefix)}
	if !report.Checked {
		report.Damage = strings.FieldsFunc(t.Damage, func(r rune) bool { return r == '\n' })
		return report, nil
	}
	store := tables.Store{Objects: walk.WithoutReplica(walk.Place{Objects: c.Objects}.Tables()), URL: storeURL}
	damaged, err := store.Check(ctx, t)
	for _, d := range damaged {
		if c.MaxFindings == 0 || len(report.Damage) < c.MaxFindings {
			report.Damage = append(report.Damage, d)
		}
	}
	return report, err
}
