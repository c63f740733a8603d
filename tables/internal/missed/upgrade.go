package missed

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/declared"
)

// NoDocumentReason is the reason of the loss with the cause datum.NoDocument.
const NoDocumentReason = "Debezium has sent an update without the document"

// fieldPart matches the part of a _kafka.error about one field. The groups are Debezium's prefix, the quoted name and the reason.
var fieldPart = regexp.MustCompile(`(?:^|; )(` + datum.OmittedPrefix + `)?the field ("(?:[^"\\]|\\.)*"),? ([^;]*)(` +
	datum.InOtherFieldsSuffix + `)?`)

// UpgradeError returns the losses of a row that was written below feature level 13, and so has a _kafka.error but no _kafka.losses. The
// text may be truncated, so the result serves only to report the row. No value is restored or dropped because of the result.
func UpgradeError(message string) (losses datum.Losses) {
	if message == NoDocumentReason {
		return datum.Losses{{Cause: datum.NoDocument, Reason: message}}
	}
	parts := fieldPart.FindAllStringSubmatch(message, -1)
	if len(parts) == 0 || !strings.HasPrefix(message, parts[0][0]) {
		return datum.Losses{{Cause: datum.Undecoded, Reason: message}}
	}
	for _, part := range parts {
		path, _ := strconv.Unquote(part[2]) // it was quoted by the same rules
		loss := datum.Loss{Path: path, Cause: datum.Inexact, Reason: part[3], InOtherFields: part[4] != ""}
		switch {
		case part[1] != "":
			loss.Cause = datum.Omitted
		case strings.HasPrefix(loss.Reason, declared.MisfitReason):
			loss.Cause = datum.WrongType
			loss.InOtherFields = true
		}
		losses.Add(loss)
	}
	return losses
}
