package ops

import "github.com/cpnode/cpnode/store"

// RaiseFeatureLevel raises the cluster's feature level, which can never be lowered. Only nodes propose it, after they have
// verified that every member supports the level. Its response is a FeatureLevelRaised.
type RaiseFeatureLevel struct{ Level uint64 }

// FeatureLevelRaised holds the feature level before and after the request. They are equal if the level was already high enough.
type FeatureLevelRaised struct{ From, To uint64 }

// Validate rejects a level that this release does not support.
func (r *RaiseFeatureLevel) Validate(Limits) error {
	if err := Supported(r.Level); err != nil {
		return Errorf(UnsupportedFeatureLevel, "level %d: this version supports %d", r.Level, FeatureLevel)
	}
	return nil
}

// Begin returns steps that log one entry, or none if the cluster already has the level.
func (r *RaiseFeatureLevel) Begin(Settings) Steps {
	return &singleEntrySteps[FeatureLevelRaised]{command: &raiseFeatureLevel{level: r.Level}}
}

// raiseFeatureLevel is the log command of raise-feature-level.
type raiseFeatureLevel struct{ level uint64 }

func (*raiseFeatureLevel) Op() string { return "raise-feature-level" }

func (c *raiseFeatureLevel) fields() []any { return []any{&c.level} }

// Apply raises the level. On a node whose release does not support it, Apply returns an error and so stops the node, which might
// misread the entries that follow.
func (c *raiseFeatureLevel) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

// decide ignores a level that is not above the current one.
func (c *raiseFeatureLevel) decide(tx *store.ReadTx, _ int64) (decision[FeatureLevelRaised], error) {
	present := tx.Meta().FeatureLevel
	if c.level <= present {
		return decision[FeatureLevelRaised]{result: FeatureLevelRaised{From: present, To: present}}, nil
	}
	if err := Supported(c.level); err != nil {
		return decision[FeatureLevelRaised]{}, err
	}
	return decision[FeatureLevelRaised]{FeatureLevelRaised{From: present, To: c.level}, func(tx *store.WriteTx) error {
		tx.SetFeatureLevel(c.level)
		if rules(present).sharesNames() && !rules(c.level).sharesNames() {
			if err := tx.KeepSharedNames(); err != nil {
				return err
			}
		}
		if !rules(present).supersedesTables() && rules(c.level).supersedesTables() {
			return raiseTablesTo13(tx)
		}
		return nil
	}}, nil
}

// raiseTablesTo13 applies the rules of feature level 13 to the existing tables, of which there are at most maxTables.
func raiseTablesTo13(tx *store.WriteTx) error {
	var all []tableRow
	err := tx.Tables(store.TableID{}, func(id store.TableID, t *store.Table) (bool, error) {
		all = append(all, tableRow{id, *t})
		return true, nil
	})
	if err == nil {
		err = rememberPendingErasures(tx, all)
	}
	if err != nil {
		return err
	}
	return supersedeEarlierTables(tx, all)
}

// RaiseRestoredState raises a restored or recovered state to PreviousFeatureLevel, unless the state has that level. No entry is
// logged, so the state must not belong to a running cluster yet.
func RaiseRestoredState(tx *store.WriteTx) (FeatureLevelRaised, error) {
	raised, err := (&raiseFeatureLevel{level: PreviousFeatureLevel}).Apply(tx, tx.Meta().LastClockMs)
	if err != nil {
		return FeatureLevelRaised{}, err
	}
	return raised.(FeatureLevelRaised), nil
}
