package schemaadmin

import (
	"context"
	"fmt"
	"maps"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// TableFormatWarnings precede a change of a topic's config that enables its table, if nothing says how to read its values: no format,
// no subject in the config, and none in the registry. have is nil for a new topic. No record is read, because a new topic has
// none, and because whoever may configure a topic need not be allowed to read it. They also precede the change that follows
// their advice.
func TableFormatWarnings(ctx context.Context, registry RegistryFor, topic string, have, change map[string]string) []string {
	config := map[string]string{}
	maps.Copy(config, have)
	maps.Copy(config, change)
	if turnsTableIntoJSON(have, config) {
		return []string{fmt.Sprintf("table.format=json applies to new rows; if the table has rows already, queries miss their fields "+
			"until you run `cpnode table rewrite %s`", topic)}
	}
	enables := topicconfig.TableEnable.Of(config) && !topicconfig.TableEnable.Of(have)
	hasChosen := config[topicconfig.TableFormat.Name] != "" || topicconfig.TableSubject.Of(config) != ""
	if !enables || hasChosen {
		return nil
	}
	// The warning is true of any topic, so it is also given if there is no registry to ask.
	if exists, _ := subjectExists(ctx, registry, topic+"-value"); exists {
		return nil
	}
	warning := fmt.Sprintf("the table of topic %s keeps a value without a schema id as bytes, in one column; "+
		"if the values are JSON, set table.format=json, which gives each field a column", topic)
	if topicconfig.TableMode.Of(config) == topicconfig.ModeUpsert {
		warning += "; an upsert table keeps its first format, so if it exists by then, drop it first"
	}
	return []string{warning}
}

// turnsTableIntoJSON leaves out upsert tables, for which that change is rejected.
func turnsTableIntoJSON(before, after map[string]string) bool {
	isJSON := func(config map[string]string) bool {
		return topicconfig.TableFormat.Of(config) == topicconfig.FormatJSON
	}
	hasAppendTable := topicconfig.TableEnable.Of(before) && topicconfig.TableMode.Of(before) != topicconfig.ModeUpsert
	becomesJSON := isJSON(after) && !isJSON(before)
	return hasAppendTable && becomesJSON
}
