package schemaadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// lookupPatience is the longest that a registry which does not respond can delay a change of a topic, for each subject.
const lookupPatience = 5 * time.Second

// RegistryFor returns the client with which the caller may read a subject.
type RegistryFor func(subject string) (*sr.Client, error)

// ValidationWarnings precede a change of a topic's config that makes brokers validate records against a subject without schemas.
// have is nil for a new topic. The subjects of the record name strategies depend on the records, so they are not checked.
func ValidationWarnings(ctx context.Context, registry RegistryFor, topic string, have, change map[string]string) (warnings []string) {
	config := map[string]string{}
	maps.Copy(config, have)
	maps.Copy(config, change)
	for _, part := range []struct {
		name string
		keys topicconfig.SchemaValidation
	}{{"key", topicconfig.KeySchema}, {"value", topicconfig.ValueSchema}} {
		if !usesTopicSubject(part.keys, config) || usesTopicSubject(part.keys, have) {
			continue
		}
		subject := topic + "-" + part.name
		effect := fmt.Sprintf("with %s=true, brokers reject every record of topic %s that has a %s",
			part.keys.Enable.Name, topic, part.name)
		switch exists, err := subjectExists(ctx, registry, subject); {
		case err != nil:
			warnings = append(warnings, fmt.Sprintf("%s, unless the subject %s has its schema; that could not be checked: %v",
				effect, subject, err))
		case !exists:
			const missing = "%s, because the subject %s does not exist; `cpnode schema register %[2]s FILE` creates it"
			warnings = append(warnings, fmt.Sprintf(missing, effect, subject))
		}
	}
	return warnings
}

func usesTopicSubject(keys topicconfig.SchemaValidation, config map[string]string) bool {
	return keys.Enable.Of(config) && keys.Strategy.Of(config) == topicconfig.TopicNameStrategy
}

// subjectExists counts soft-deleted schemas, as the validation does.
func subjectExists(ctx context.Context, registry RegistryFor, subject string) (bool, error) {
	client, err := registry(subject)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupPatience)
	defer cancel()
	versions, err := client.SubjectVersions(sr.WithParams(ctx, sr.ShowDeleted), subject)
	switch response, ok := errors.AsType[*sr.ResponseError](err); {
	case isSubjectNotFound(err):
		return false, nil
	case ok && response.StatusCode == http.StatusNotFound:
		return false, errors.New("the node serves no schema registry")
	}
	return len(versions) > 0, err
}
