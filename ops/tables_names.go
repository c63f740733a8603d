package ops

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/store"
)

// A table outlives its topic, and a later topic may take the topic's name. The table is then superseded, from feature level 13 on.
// The ACLs of that name no longer grant access to the table, and the table yields its own name to the table of a live topic.

// supersededSuffix follows the name of a table that has yielded its name.
const supersededSuffix = "_old"

var automaticSuffix = regexp.MustCompile(`^(` + supersededSuffix + `)?(_[0-9]+)?$`)

// PlainTableName returns the name that a topic's table gets if the name is free. The name is in lower case, and has underscores for
// dots and hyphens, since engines fold case and split names at dots.
func PlainTableName(topicName string) string {
	name := strings.NewReplacer(".", "_", "-", "_").Replace(strings.ToLower(topicName))
	return name[:min(len(name), maxTableName)]
}

// hasAutomaticName reports whether a table's name follows from its topic's name, rather than from a user's choice.
func hasAutomaticName(t *store.Table) bool {
	suffix, hasPlainName := strings.CutPrefix(t.Name, PlainTableName(t.TopicName))
	return hasPlainName && automaticSuffix.MatchString(suffix)
}

// putTableUnderOwnName writes a table under the name that follows from the table's topic. A superseded table that has this name is
// renamed first. If any other table has the name, the table gets the suffix _2, _3 and so on.
func putTableUnderOwnName(tx *store.WriteTx, id store.TableID, t store.Table) error {
	base := PlainTableName(t.TopicName)
	if t.Superseded {
		base += supersededSuffix
	} else if err := yieldName(tx, base, id); err != nil {
		return err
	}
	return putTableUnderFreeName(tx, id, t, base, id)
}

// yieldName renames the table with a name if that table is superseded. claimant is the table that needs the name.
func yieldName(tx *store.WriteTx, name string, claimant store.TableID) error {
	id, holder, exists, err := (&DescribeTableRequest{Name: name}).Find(&tx.ReadTx)
	if err != nil || !exists || !holder.Superseded || id == claimant {
		return err
	}
	return putTableUnderFreeName(tx, id, holder, PlainTableName(holder.TopicName)+supersededSuffix, store.TableID{})
}

// putTableUnderFreeName writes a table under the first of the names base, base_2, base_3 and so on that is free. The current name of
// the table reusable counts as free.
func putTableUnderFreeName(tx *store.WriteTx, id store.TableID, t store.Table, base string, reusable store.TableID) error {
	t.Name = base
	for suffix := 2; ; suffix++ { // maxTables bounds the loop
		holder, taken, err := tx.TableByName(t.Name)
		if err != nil {
			return err
		}
		if !taken || holder == reusable {
			return tx.PutTable(id, t)
		}
		t.Name = base + "_" + strconv.Itoa(suffix)
	}
}

// putTopic writes the row of a live topic. A new topic supersedes the tables of the earlier topics with its name.
func putTopic(tx *store.WriteTx, id store.TopicID, t store.Topic) error {
	_, known, err := tx.Topic(id)
	if err == nil && !known {
		err = supersedeTables(tx, id, t.Name)
	}
	if err != nil {
		return err
	}
	return tx.PutTopic(id, t)
}

// supersedeTables marks the tables of all other topics that had a topic's name, including dropped tables.
func supersedeTables(tx *store.WriteTx, topic store.TopicID, name string) error {
	if !rulesOf(&tx.ReadTx).supersedesTables() {
		return nil
	}
	return eachTableOfName(tx, name, func(id store.TableID, t store.Table) error {
		if t.TopicID == topic || t.Superseded {
			return nil
		}
		t.Superseded = true
		return tx.PutTable(id, t)
	})
}

// eachTableOfName calls fn for each table whose TopicName is name. fn may write.
func eachTableOfName(tx *store.WriteTx, name string, fn func(store.TableID, store.Table) error) error {
	ids, err := tx.TablesOfTopicName(name)
	if err != nil {
		return err
	}
	return each(ids, func(id store.TableID) error {
		t, _, err := tx.Table(id)
		if err != nil {
			return err
		}
		return fn(id, t)
	})
}

// reattachTables follows the undeletion of a topic under the name newName. The topic's tables get the permissions of that name. A
// table also gets that name, unless a user has renamed the table.
func reattachTables(tx *store.WriteTx, topic store.TopicID, oldName, newName string) error {
	if err := supersedeTables(tx, topic, newName); err != nil {
		return err
	}
	followsName := rulesOf(&tx.ReadTx).supersedesTables()
	return eachTableOfName(tx, oldName, func(id store.TableID, t store.Table) error {
		isListed := t.PurgeAt == 0
		isUnchanged := oldName == newName && !t.Superseded
		if t.TopicID != topic || isUnchanged || (!isListed && !followsName) {
			return nil
		}
		isRenamed := followsName && isListed && hasAutomaticName(&t)
		t.TopicName = newName
		t.Superseded = false
		if isRenamed {
			return putTableUnderOwnName(tx, id, t)
		}
		return tx.PutTable(id, t)
	})
}

// tableRow is a table with its id.
type tableRow struct {
	id store.TableID
	store.Table
}

// supersedeEarlierTables marks the superseded tables of a cluster that reaches feature level 13. All tables keep their names, because
// queries already use those names.
func supersedeEarlierTables(tx *store.WriteTx, all []tableRow) error {
	newest := map[string]tableRow{} // by topic name
	for _, t := range all {
		if other, known := newest[t.TopicName]; !known || t.CreatedAt > other.CreatedAt {
			newest[t.TopicName] = t
		}
	}
	for _, t := range all {
		owner, isLive, err := tx.TopicByName(t.TopicName)
		if !isLive {
			owner = newest[t.TopicName].TopicID
		}
		t.Superseded = t.TopicID != owner
		if err == nil && t.Superseded {
			err = tx.PutTable(t.id, t.Table)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
