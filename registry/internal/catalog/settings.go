package catalog

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/journal"
	"github.com/cpnode/cpnode/registry/internal/records"
	"github.com/cpnode/cpnode/registry/internal/refusal"
)

// EffectiveConfig returns the configuration that applies to a subject, or to records.Global. It always has a level.
func EffectiveConfig(x *index.Index, subject string) records.Config {
	own, _ := x.Config(subject)
	global, _ := x.Config(records.Global)
	ofAll, _ := x.Config(records.AllContexts)
	return own.Over(global).Over(ofAll).Over(records.Config{Level: records.Backward})
}

// SetConfig returns the record that applies a change to the subject's own configuration.
func SetConfig(view *journal.View, subject string, change func(*records.Config)) ([]records.Record, error) {
	own, _ := view.Config(subject)
	change(&own)
	if own.Level == "" { // other registries need one in the record
		own.Level = EffectiveConfig(view.Index, subject).Level
	}
	return []records.Record{{Kind: records.KindConfig, Subject: subject, Config: &own}}, checkWritable(view, subject)
}

// DeleteConfig returns the tombstone for a configuration, if one is set.
func DeleteConfig(view *journal.View, subject string) ([]records.Record, error) {
	switch _, isSet := view.Config(subject); {
	case isSet:
		return []records.Record{{Kind: records.KindConfig, Subject: subject}}, checkWritable(view, subject)
	case subject != records.Global:
		return nil, subjectNotFound(subject)
	}
	return nil, nil
}

// EffectiveMode returns the mode that applies to a subject, or to records.Global.
func EffectiveMode(view *journal.View, subject string) records.Mode {
	global := view.Mode(records.Global)
	switch {
	case view.ReadOnly != nil:
		return records.ReadOnly
	case global == records.ReadOnlyOverride:
		return global
	}
	return cmp.Or(view.Mode(subject), global, records.ReadWrite)
}

// SetMode returns the record that sets a mode, or removes it if mode is empty. IMPORT needs force where there are schemas.
func SetMode(view *journal.View, subject string, mode records.Mode, force bool) ([]records.Record, error) {
	if mode == records.Import && !force && EffectiveMode(view, subject) != records.Import && hasSchemas(view.Index, subject) {
		return nil, refusal.NotPermitted.Errorf("Cannot import since found existing subjects; delete them, or set force=true")
	}
	if mode == view.Mode(subject) {
		return nil, nil
	}
	return []records.Record{{Kind: records.KindMode, Subject: subject, Mode: mode}}, nil
}

func hasSchemas(x *index.Index, subject string) bool {
	isLive := func(subject string) bool { return len(Live.Of(x, subject)) > 0 }
	if subject == records.Global {
		return slices.ContainsFunc(x.Subjects(""), isLive)
	}
	return isLive(subject)
}

func checkWritable(view *journal.View, subject string) error {
	switch mode := EffectiveMode(view, subject); {
	case view.ReadOnly != nil:
		return refusal.NotPermitted.Errorf("The registry is read-only: %v", view.ReadOnly)
	case mode != records.ReadOnly && mode != records.ReadOnlyOverride:
		return nil
	case subject == records.Global:
		return refusal.NotPermitted.Errorf("The registry is in read-only mode")
	}
	return refusal.NotPermitted.Errorf("Subject %s is in read-only mode", subject)
}
