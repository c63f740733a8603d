package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
)

// changeCase is one change, in the words of each front end that offers it. NAME is replaced by a name of the front end's own.
type changeCase struct {
	setup func(f *frontEnds, t *testing.T, name string)
	// command is a command line, and file is a declaration, which apply gets with applyFlags.
	command, file, applyFlags string
	// action is an action of the web UI, and input is its JSON.
	action, input string
	// warnings and loss match all that a front end may report. rejection matches its error instead.
	warnings        []string
	loss, rejection string
	// check is a command whose output matches result afterwards.
	check, result string
	// remedies matches the end of the first warning, by front end.
	remedies map[string]string
}

// frontEnds calls one node as one user.
type frontEnds struct {
	url, flags, user string
}

func (f *frontEnds) run(t *testing.T, input, line string) string {
	t.Helper()
	return typing(t, exitOK, input, line+f.flags)
}

// logIn switches to a user whose password is the user's name.
func (f *frontEnds) logIn(t *testing.T, user string) {
	f.user = user
	f.flags = fmt.Sprintf(" --endpoints %s --user %s --password-file %s", f.url, user, secretFile(t, user))
}

// report is what a front end has told its user.
type report struct {
	notices   []string
	rejection string
}

func (f *frontEnds) runCommand(t *testing.T, input, line string) (r report) {
	var stderr bytes.Buffer
	code := run(t.Context(), strings.Fields(line+f.flags), strings.NewReader(input), io.Discard, &stderr)
	if code != exitOK {
		r.rejection = stderr.String()
	}
	for line := range strings.Lines(stderr.String()) {
		if text, isWarning := strings.CutPrefix(line, "warning: "); isWarning {
			r.notices = append(r.notices, strings.TrimSpace(text))
		}
	}
	return r
}

// actionResponse is the response to an action of the web UI.
type actionResponse struct {
	Preview *struct {
		Question     string
		Warnings     []string
		Confirmation json.RawMessage
	}
	Error struct{ Code, Message string }
}

func (f *frontEnds) send(t *testing.T, action, body string) (r actionResponse) {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, f.url+"/ui/api/actions/"+action, strings.NewReader(body))
	require.NoError(t, err)
	request.Header.Set("X-Cpnode-Page", "1")
	if f.user != "" {
		request.SetBasicAuth(f.user, f.user)
	}
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	require.NoError(t, json.NewDecoder(response.Body).Decode(&r))
	return r
}

// lossSentences matches the losses that precede the question of a change of config.
var lossSentences = regexp.MustCompile(`^(.+) Change (topic|the config)`)

func (f *frontEnds) runAction(t *testing.T, action, input string) (r report) {
	response := f.send(t, action, `{"input": `+input+`}`)
	if preview := response.Preview; preview != nil {
		r.notices = preview.Warnings
		if loss := lossSentences.FindStringSubmatch(preview.Question); loss != nil {
			r.notices = append(r.notices, loss[1])
		}
		response = f.send(t, action, fmt.Sprintf(`{"input": %s, "confirmation": %s}`, input, preview.Confirmation))
		require.Nil(t, response.Preview)
	}
	r.rejection = response.Error.Message
	require.NotRegexp(t, `--[a-z]`, fmt.Sprint(r), "the web UI has no flags")
	return r
}

// test makes a change through each front end, and requires the same report of each.
func (f *frontEnds) test(t *testing.T, title string, c changeCase) {
	for frontEnd, words := range map[string]string{"command": c.command, "apply": c.file, "ui": c.input} {
		if words == "" {
			continue
		}
		name := title + "." + frontEnd
		t.Run(name, func(t *testing.T) {
			named := strings.NewReplacer("NAME", name).Replace
			if c.setup != nil {
				c.setup(f, t, name)
			}
			var r report
			switch frontEnd {
			case "command":
				r = f.runCommand(t, `{"type": "long"}`, named(words))
			case "apply":
				r = f.runCommand(t, named(words), "apply -f - --shorten-retention --yes "+c.applyFlags)
			default:
				r = f.runAction(t, c.action, named(words))
			}
			c.verify(t, r, named)
			if remedy := c.remedies[frontEnd]; remedy != "" {
				require.Regexp(t, remedy+"$", r.notices[0])
			}
			if c.check != "" && c.rejection == "" {
				require.Regexp(t, c.result, f.run(t, "", named(c.check)))
			}
		})
	}
}

func (c *changeCase) verify(t *testing.T, r report, named func(string) string) {
	require.NotRegexp(t, `\[\d\]|config\[`, fmt.Sprint(r), "no user has written the path of a request")
	if c.rejection != "" {
		require.Regexp(t, named(c.rejection), r.rejection)
		return
	}
	require.Empty(t, r.rejection)
	want := slices.Clone(c.warnings)
	if c.loss != "" {
		want = append(want, c.loss)
	}
	require.Len(t, r.notices, len(want))
	for i := range want {
		require.Regexp(t, named(want[i]), r.notices[i])
	}
}

// commands returns a setup that runs command lines.
func commands(lines ...string) func(*frontEnds, *testing.T, string) {
	return func(f *frontEnds, t *testing.T, name string) {
		for _, line := range lines {
			f.run(t, "", strings.ReplaceAll(line, "NAME", name))
		}
	}
}

// agedTopic returns a setup that creates a topic with old records, which new records follow in the same batch.
func agedTopic(old, recent int, then ...string) func(*frontEnds, *testing.T, string) {
	return func(f *frontEnds, t *testing.T, name string) {
		record := func(age time.Duration) string {
			return fmt.Sprintf(`{"key": "k", "value": "v", "timestamp": %d}`+"\n", time.Now().Add(-age).UnixMilli())
		}
		f.run(t, "", "topic create "+name)
		records := strings.Repeat(record(48*time.Hour), old) + strings.Repeat(record(0), recent)
		f.run(t, records, "topic produce "+name+" --input-format json")
		commands(then...)(f, t, name)
	}
}

// waitingDeadLetter creates a share group with one failed record, which waits for a dead-letter topic that does not exist.
func waitingDeadLetter(f *frontEnds, t *testing.T, name string) {
	agedTopic(0, 1, "topic create NAME.other",
		"group alter NAME --config share.auto.offset.reset=earliest --config errors.deadletterqueue.topic.name=dlq.none",
		"topic consume NAME --share-group NAME -n 1 --acknowledge reject")(f, t, name)
	awaitOutput(t, "group describe "+name+f.flags, "0 members(?s).*1 record waiting")
}

// originHeaders refer to the first record of the topic whose name follows.
const originHeaders = " -H __dlq.errors.partition=0 -H __dlq.errors.offset=0 -H __dlq.errors.topic="

// deadLetter creates a topic with one record, and a dead-letter topic with a copy that does not have the record's header.
func deadLetter(then ...string) func(*frontEnds, *testing.T, string) {
	return func(f *frontEnds, t *testing.T, name string) {
		commands("topic create NAME", "topic create dlq.NAME")(f, t, name)
		f.run(t, "job\n", "topic produce "+name+" -H tenant=acme")
		f.run(t, "job\n", "topic produce dlq."+name+originHeaders+name)
		commands(then...)(f, t, name)
	}
}

// alteration returns the change of one config key of an existing topic.
func alteration(key, value string, c changeCase) changeCase {
	c.command = fmt.Sprintf("topic alter NAME --yes --config %s=%s", key, value)
	c.file = fmt.Sprintf("topics: [{name: NAME, config: {%s: %s}}]", key, value)
	c.action, c.input = "alter-topic", fmt.Sprintf(`{"name": "NAME", "config": {%q: %q}}`, key, value)
	return c
}

// creation returns the creation of a topic with one config key.
func creation(key, value string, c changeCase) changeCase {
	c = alteration(key, value, c)
	c.command = fmt.Sprintf("topic create NAME --config %s=%s", key, value)
	c.action, c.input = "create-topic", fmt.Sprintf(`{"name": "NAME", "partitions": 1, "config": {%q: %q}}`, key, value)
	return c
}

// growth returns the change of an existing topic's partition count.
func growth(partitions int, c changeCase) changeCase {
	c.command = fmt.Sprint("topic alter NAME --partitions ", partitions)
	c.file = fmt.Sprintf("topics: [{name: NAME, partitions: %d}]", partitions)
	c.action, c.input = "alter-topic", fmt.Sprintf(`{"name": "NAME", "partitions": %d}`, partitions)
	return c
}

// groupSetting returns the change of one config key of a group.
func groupSetting(key, value string, c changeCase) changeCase {
	c.command = fmt.Sprintf("group alter NAME --config %s=%s", key, value)
	c.file = fmt.Sprintf("groups: [{name: NAME, config: {%s: %s}}]", key, value)
	c.action, c.input = "alter-group", fmt.Sprintf(`{"group_id": "NAME", "config": {%q: %q}}`, key, value)
	return c
}

// rewind returns the reset of a group to the start of a topic.
func rewind(topic string, c changeCase) changeCase {
	c.command = "group reset NAME --to start --yes --topic " + topic
	c.action, c.input = "reset-group", fmt.Sprintf(`{"group_id": "NAME", "topic": %q, "to": "start"}`, topic)
	return c
}

// resending returns the resending of the first dead-letter record, with the defaults.
func resending(c changeCase) changeCase {
	c.command = "topic resend dlq.NAME -p 0 --offset 0 --yes"
	c.action, c.input = "resend", `{"topic": "dlq.NAME", "partition": 0, "offset": 0}`
	c.check = "topic consume NAME --offset 1 -n 1 --print value,headers"
	return c
}

// denial returns the creation of an ACL that denies everybody to read a topic.
func denial(topic string, c changeCase) changeCase {
	c.command = "acl add * --deny read --topic " + topic
	c.file = fmt.Sprintf(`acls: [{user: "*", deny: [read], topics: [%q]}]`, topic)
	c.action = "create-acls"
	c.input = fmt.Sprintf(`{"principal": "*", "permission": "DENY", "operations": ["READ"], "resource_type": "TOPIC", "resource": %q}`, topic)
	return c
}

// usedDeadLetterTopic creates the topic dlq.NAME, and makes it the dead-letter topic of the group NAME.
var usedDeadLetterTopic = commands("topic create dlq.NAME --config errors.deadletterqueue.group.enable=true",
	"group alter NAME --config errors.deadletterqueue.topic.name=dlq.NAME")

const stopsDeadLetters = "^topic dlq.NAME is the dead-letter topic of group NAME, whose failed records will wait$"

// wideTopic creates a topic with 40 partitions. Each has a new record, which follows two old records in the last 8 partitions.
func wideTopic(f *frontEnds, t *testing.T, name string) {
	var records strings.Builder
	for partition := range 40 {
		ages := []time.Duration{0, 0}
		if partition >= 32 {
			ages = []time.Duration{48 * time.Hour, 48 * time.Hour, 0}
		}
		for _, age := range ages {
			fmt.Fprintf(&records, `{"partition": %d, "value": "v", "timestamp": %d}`+"\n", partition, time.Now().Add(-age).UnixMilli())
		}
	}
	f.run(t, "", "topic create "+name+" -p 40")
	f.run(t, records.String(), "topic produce "+name+" --input-format json --keep-partitions")
}

var topicChanges = map[string]changeCase{
	"inert":   creation("min.insync.replicas", "2", changeCase{warnings: []string{"^min.insync.replicas=2 has no effect"}}),
	"invalid": creation("retention.ms", "soon", changeCase{rejection: "retention.ms: must be an integer"}),
	"reused": creation("retention.ms", "7d", changeCase{
		setup: commands("topic create NAME", "topic delete NAME --yes"), warnings: []string{"in the trash until .*the new topic is empty"},
	}),
	"validated": creation("confluent.value.schema.validation", "true", changeCase{warnings: []string{"NAME-value does not exist"}}),
	"trimmed": alteration("retention.ms", "1d", changeCase{
		setup: agedTopic(1015, 0, "topic delete-records NAME --before 0=1000 --yes"), loss: `deletes about 15 records of topic NAME\.$`,
	}),
	"half": alteration("retention.ms", "1d", changeCase{
		setup: agedTopic(5, 5), loss: `deletes about 5 records of topic NAME\. .*the deletion may come later\.$`,
	}),
	"wide": alteration("retention.ms", "1d", changeCase{setup: wideTopic, loss: `deletes about 16 records|Some records were not counted`}),
	"closed": {
		setup: usedDeadLetterTopic, warnings: []string{stopsDeadLetters},
		command: "topic alter dlq.NAME --unset errors.deadletterqueue.group.enable",
		file:    "topics: [{name: dlq.NAME, config: {errors.deadletterqueue.group.enable: false}}]",
		action:  "alter-topic", input: `{"name": "dlq.NAME", "config": {"errors.deadletterqueue.group.enable": "false"}}`,
	},
	"kept":      alteration("retention.ms", "3d", changeCase{setup: agedTopic(5, 5), check: "topic describe NAME", result: "3 days"}),
	"compacted": alteration("cleanup.policy", "compact", changeCase{setup: agedTopic(0, 2), loss: "^Compaction permanently deletes"}),
	"fixed":     alteration("diskless.enable", "true", changeCase{setup: agedTopic(0, 1), rejection: "cannot be changed from false"}),
	"grown": growth(2, changeCase{
		setup: agedTopic(0, 1, "topic alter NAME -y --config cleanup.policy=compact"), warnings: []string{"keys move to other partitions"},
	}),
	"repeated": {
		setup:    commands("topic create NAME --config min.insync.replicas=2,cleanup.policy=compact,remote.storage.enable=true"),
		command:  "topic create NAME --config min.insync.replicas=2,cleanup.policy=compact",
		warnings: []string{"^topic NAME is not compacted", "^min.insync.replicas=2 has no effect"},
	},
	"shrunk": growth(1, changeCase{setup: commands("topic create NAME -p 2"), rejection: "NAME has 2 partitions, not 1"}),
}

var groupChanges = map[string]changeCase{
	"classic": groupSetting("errors.deadletterqueue.topic.name", "dlq.none", changeCase{
		setup:    commands("topic create NAME", "group reset NAME --topic NAME --to start --yes"),
		warnings: []string{"has no effect on group NAME: it applies only to groups of the type share, and this is a classic group$"},
		check:    "group config NAME -o json", result: `"no_effect": "it applies only`,
	}),
	"nowhere": groupSetting("errors.deadletterqueue.topic.name", "dlq.none", changeCase{
		warnings: []string{"^failed records of group NAME will wait, because the dead-letter topic dlq.none does not exist; [^;]*$"},
		remedies: map[string]string{"command": "run `.*cpnode topic create .*", "apply": "declare it with .*", "ui": "create it with .*"},
	}),
	"binned": groupSetting("errors.deadletterqueue.topic.name", "dlq.NAME", changeCase{
		setup:    commands("topic create dlq.NAME", "topic delete dlq.NAME --yes"),
		warnings: []string{"will wait, because the dead-letter topic dlq.NAME is in the trash; "},
		remedies: map[string]string{"command": "topic undelete .*", "apply": "--if-deleted restore", "ui": "restores it"},
	}),
	"bounded": groupSetting("share.delivery.count.limit", "99", changeCase{rejection: "must be 2 to 10"}),
	"implied": rewind("NAME", changeCase{
		setup: commands("topic create NAME", "group alter NAME --config share.delivery.count.limit=3"),
		check: "group describe NAME", result: "share protocol",
	}),
	"unclear": rewind("NAME", changeCase{
		setup:     commands("topic create NAME", "group alter NAME --config share.delivery.count.limit=3,streams.num.standby.replicas=1"),
		rejection: "keys for several types of groups; choose",
	}),
	"rewound":   rewind("NAME", changeCase{setup: waitingDeadLetter, warnings: []string{dropsDeadLetter}}),
	"elsewhere": rewind("NAME.other", changeCase{setup: waitingDeadLetter}),
	"deleted": {
		setup: waitingDeadLetter, warnings: []string{dropsDeadLetter},
		command: "group delete NAME --yes", action: "delete-group", input: `{"group_id": "NAME"}`,
	},
	"forgotten": {setup: waitingDeadLetter, warnings: []string{dropsDeadLetter}, command: "group delete-offsets NAME -t NAME --yes"},
	"original":  resending(changeCase{setup: deadLetter(), result: "job.*tenant"}),
	"expired": resending(changeCase{
		setup: deadLetter("topic delete-records NAME --all --yes"), result: "job.*__dlq",
		warnings: []string{"^the dead-letter record is sent instead of the original.*there is no record"},
	}),
	"uncopied": resending(changeCase{
		setup: func(f *frontEnds, t *testing.T, name string) {
			commands("topic create NAME", "topic create dlq.NAME")(f, t, name)
			f.run(t, `{"value": null}`, "topic produce dlq."+name+" --input-format json"+originHeaders+name)
		},
		rejection: "has no copy to send instead of the original.*there is no record",
	}),
	"archived": {
		setup:   deadLetter("topic create NAME.archive"),
		command: "topic resend dlq.NAME -p 0 --offset 0 --to NAME.archive --yes",
		action:  "resend", input: `{"topic": "dlq.NAME", "partition": 0, "offset": 0, "to": "NAME.archive"}`,
		check: "topic consume NAME.archive --offset 0 -n 1 --print value,headers", result: "job.*__dlq",
	},
}

const dropsDeadLetter = "^this change drops 1 waiting dead-letter record that group NAME has not yet written to topic dlq.none$"

var accessAndSchemaChanges = map[string]changeCase{
	"open": denial("NAME", changeCase{warnings: []string{"^access is off.*whatever an ACL denies"}}),
	"present": {
		setup:   commands("acl add * --deny read --topic NAME"),
		command: "acl add * --deny read --topic NAME", warnings: []string{"^access is off"},
	},
	"unmatched": denial("NAME*x", changeCase{rejection: "would have no effect"}),
	"unencoded": {
		setup: func(f *frontEnds, t *testing.T, name string) {
			f.run(t, "", "topic create "+name)
			f.run(t, `{"type": "string"}`, "schema register "+name+"-value - --type avro")
		},
		command: "topic produce NAME", action: "produce", input: `{"topic": "NAME", "key": "k", "value": "{}"}`,
		warnings: []string{"the value is written without a schema, though the registry has the subject NAME-value"},
	},
	"incompatible": {
		setup: func(f *frontEnds, t *testing.T, name string) {
			f.run(t, `{"type": "string"}`, "schema register "+name+" - --type avro")
		},
		command: "schema register NAME - --type avro", rejection: "the schema is not compatible with NAME:",
		action: "register-schema", input: `{"subject": "NAME", "text": "{\"type\": \"long\"}"}`,
	},
}

func startFrontEnds(t *testing.T) (_ *frontEnds, dataDir string) {
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	dataDir = filepath.Join(t.TempDir(), "data")
	endpoint := startDev(t, dataDir, "--kafka.listen.addr", addr, "--schema.registry.addr", "127.0.0.1:0").URL()
	return &frontEnds{url: endpoint, flags: " --endpoints " + endpoint}, dataDir
}

func TestAllFrontEndsGiveTheSameChecksAndWarnings(t *testing.T) {
	t.Parallel()
	f, dataDir := startFrontEnds(t)
	// This comes first, because a prune deletes what earlier cases have left.
	f.test(t, "pruned", changeCase{
		setup:    commands("topic create NAME --config table.enable=true --config table.format=json"),
		warnings: []string{"^the table kafka.* stays"},
		command:  "topic delete NAME --yes", file: "topics: []", applyFlags: "--prune topics",
		action: "delete-topic", input: `{"name": "NAME"}`, check: "topic list --deleted", result: "pruned",
	})
	f.test(t, "used", changeCase{
		setup: usedDeadLetterTopic, warnings: []string{stopsDeadLetters},
		command: "topic delete dlq.NAME --yes", file: "topics: []", applyFlags: "--prune topics",
		action: "delete-topic", input: `{"name": "dlq.NAME"}`,
	})
	for _, frontEnd := range []string{"command", "apply", "ui"} {
		f.run(t, "", "group alter used."+frontEnd+" --yes --unset errors.deadletterqueue.topic.name")
	}
	f.test(t, "dropped", changeCase{
		setup: commands("group alter NAME --config errors.deadletterqueue.topic.name=dlq.none"), loss: "group NAME drops failed records",
		command: "group alter NAME --yes --unset errors.deadletterqueue.topic.name", file: "groups: []", applyFlags: "--prune groups",
		action: "alter-group", input: `{"group_id": "NAME", "unset": ["errors.deadletterqueue.topic.name"]}`,
	})
	for _, changes := range []map[string]changeCase{topicChanges, groupChanges, accessAndSchemaChanges} {
		for title, c := range changes {
			f.test(t, title, c)
		}
	}
	typing(t, exitFailed, "", "topic create a/b"+f.flags)
	const dryResend = "topic resend dlq.original.ui -p 0 --offset 0 --dry-run -o json"
	require.Regexp(t, `"from": \{\s*"topic": "dlq.original.ui"[^}]*\},\s*"source": \{\s*"topic": "original.ui"`, f.run(t, "", dryResend))
	require.Regexp(t, `"from": \{\s*"topic": "original.ui"`, f.run(t, "", dryResend+" --original"))
	commands("topic create NAME.a", "topic create NAME.b", "group reset NAME -t NAME.a -t NAME.b --to start --share --yes",
		"topic delete NAME.b --yes")(f, t, "workers")
	f.run(t, "", "group alter workers --config errors.deadletterqueue.topic.name=dlq.binned.ui")
	awaitOutput(t, "group describe workers"+f.flags, "dlq.binned.ui is in the trash; .*topic undelete dlq.binned.ui")
	copied := f.runCommand(t, "", "group copy-offsets workers workers2 --dry-run")
	require.Contains(t, fmt.Sprint(copied), "in the trash are not copied (workers.b)")
	typing(t, exitFailed, "", "topic alter workers.a --config retention.ms=x"+f.flags)
	typing(t, exitFailed, "", "acl add u --allow read --topic x --host bad"+f.flags)
	require.Contains(t, f.run(t, "", "acl add * --allow read --topic a,b"), "added: 2, already present: 0")
	require.Contains(t, f.run(t, "", "acl add * --allow read --topic b,c"), "added: 1, already present: 1")
	owner := " --data-dir " + dataDir
	typing(t, exitOK, "root\n", "user add root --admin"+owner)
	typing(t, exitOK, "", "access on --yes"+owner)
	// asUser returns a setup that runs command lines as the administrator, and then logs in as the user NAME.
	asUser := func(lines ...string) func(*frontEnds, *testing.T, string) {
		return func(f *frontEnds, t *testing.T, name string) {
			f.logIn(t, "root")
			f.run(t, name+"\n", "user add "+name)
			commands(lines...)(f, t, name)
			f.logIn(t, name)
		}
	}
	f.test(t, "reader", rewind("NAME", changeCase{
		setup: asUser("topic create NAME", "group alter NAME --config share.delivery.count.limit=3",
			"acl add NAME --allow read --topic NAME --group NAME"),
		check: "group describe NAME", result: "share protocol",
	}))
	configurer := groupSetting("share.delivery.count.limit", "3", changeCase{
		setup: asUser("topic create NAME", "group reset NAME --topic NAME --to start --yes",
			"acl add NAME --allow alter-configs --group NAME"),
		warnings: []string{"this is a classic group$"}, check: "group config NAME -o json", result: `"no_effect": "it applies only`,
	})
	configurer.file = "" // apply needs permissions on the cluster
	f.test(t, "configurer", configurer)
	config := api.DefaultClientConfig(f.url)
	config.User, config.Password = f.user, f.user
	client, err := api.NewClient(config)
	require.NoError(t, err)
	defer client.Close()
	_, err = client.GroupTypes(t.Context(), "implied.ui")
	require.True(t, ops.HasCode(err, ops.Unauthorized), "%v", err)
	f.test(t, "owner", changeCase{
		setup:    asUser("topic create NAME --config errors.deadletterqueue.group.enable=true", "acl add NAME --allow all --topic NAME"),
		warnings: []string{"^if topic NAME is the dead-letter topic of a group.*not checked: that requires"},
		command:  "topic delete NAME --yes", action: "delete-topic", input: `{"name": "NAME"}`,
	})
	f.test(t, "writer", changeCase{
		setup: func(f *frontEnds, t *testing.T, name string) {
			f.logIn(t, "root")
			f.run(t, `{"type": "string"}`, "schema register "+name+"-value - --type avro")
			asUser("topic create NAME", "acl add NAME --allow write --topic NAME",
				"acl add NAME --deny all --subject NAME-value")(f, t, name)
		},
		action: "produce", input: `{"topic": "NAME", "value": "{}"}`,
	})
	f.test(t, "blinded", changeCase{
		setup:    asUser("acl add NAME --allow alter --cluster"),
		warnings: []string{"^you are logged in as User:NAME, which may lose describe on the cluster"},
		command:  "acl add NAME --deny describe --cluster", file: "acls: [{user: NAME, deny: [describe], cluster: true}]",
		action: "create-acls", input: `{"principal": "NAME", "permission": "DENY", "operations": ["DESCRIBE"], "resource_type": "CLUSTER"}`,
	})
	f.test(t, "lockout", changeCase{
		setup:    asUser("acl add NAME --allow alter --cluster"),
		warnings: []string{"^you are logged in as User:NAME, which may lose alter on the cluster"},
		command:  "acl add NAME --deny alter --cluster", file: "acls: [{user: NAME, deny: [alter], cluster: true}]",
		action: "create-acls", input: `{"principal": "NAME", "permission": "DENY", "operations": ["ALTER"], "resource_type": "CLUSTER"}`,
	})
}

// interrupter ends a command once it reports a wait.
type interrupter struct{ interrupt context.CancelFunc }

func (i interrupter) Write(text []byte) (int, error) {
	if bytes.Contains(text, []byte("for the quota controller_mutation_rate")) {
		i.interrupt()
	}
	return len(text), nil
}

func TestAllFrontEndsRespectTheMutationQuota(t *testing.T) {
	t.Parallel()
	f, _ := startFrontEnds(t)
	f.run(t, "", "topic create first")
	f.run(t, "", "quota set * --mutations 0.001")
	created := 0
	require.Eventually(t, func() bool { // the node notices the quota, and the next topic then causes a long debt
		created++
		response := f.send(t, "create-topic", fmt.Sprintf(`{"input": {"name": "t%d", "partitions": 3}}`, created))
		return response.Error.Code == "THROTTLING_QUOTA_EXCEEDED"
	}, time.Minute, 100*time.Millisecond)
	for _, line := range []string{"topic create late", "topic alter first --partitions 2", "topic delete first --yes", "apply -f -"} {
		ctx, interrupt := context.WithCancel(t.Context())
		code := run(ctx, strings.Fields(line+f.flags), strings.NewReader("topics: [{name: late}]"), io.Discard, interrupter{interrupt})
		interrupt()
		require.Equal(t, exitInterrupted, code, line)
	}
	f.run(t, "", "topic alter first --config retention.ms=7d")
	require.NotContains(t, f.run(t, "", "topic list"), "late")
}

func TestApplyMakesFewRequests(t *testing.T) {
	t.Parallel()
	f, _ := startFrontEnds(t)
	target, err := url.Parse(f.url)
	require.NoError(t, err)
	// The client repeats a slow request, so equal requests count once.
	var seen sync.Map
	var requests atomic.Int64
	proxy := httputil.NewSingleHostReverseProxy(target)
	counter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a truncated request fails at the node
		r.Body = io.NopCloser(bytes.NewReader(body))
		_, isRepeated := seen.LoadOrStore(r.URL.Path+string(body), true)
		if !isRepeated && r.URL.Path != "/v1/put-group-config" { // which takes one group
			requests.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	takeCount := func() int64 {
		seen.Clear()
		return requests.Swap(0)
	}
	defer counter.Close()
	var topics, groups, acls string
	for i := range 100 {
		topics += fmt.Sprintf("{name: t%d, config: {cleanup.policy: compact}},", i)
		groups += fmt.Sprintf("{name: g%d, config: {share.delivery.count.limit: 3}},", i)
		acls += fmt.Sprintf(`{user: "*", allow: [read], topics: [t%d]},`, i)
	}
	file := fmt.Sprintf("topics: [%s]\ngroups: [%s]\nacls: [%s]", topics, groups, acls)
	require.Contains(t, typing(t, exitOK, file, "apply -f - --endpoints "+counter.URL), "applied 300 changes")
	require.LessOrEqual(t, takeCount(), int64(12))
	require.Equal(t, "no changes\n", typing(t, exitOK, file, "apply -f - --endpoints "+counter.URL))
	require.LessOrEqual(t, takeCount(), int64(3))
	require.Contains(t, typing(t, exitOK, "topics: []", "apply -f - --prune topics --yes --endpoints "+counter.URL), "applied 100 changes")
	require.LessOrEqual(t, takeCount(), int64(12))
}

func TestApplyReportsChangesThatMayHaveBeenMade(t *testing.T) {
	t.Parallel()
	f, _ := startFrontEnds(t)
	target, err := url.Parse(f.url)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path == "/v1/create-topics" {
			return io.ErrUnexpectedEOF // the response is lost
		}
		return nil
	}
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	node := httptest.NewServer(proxy)
	defer node.Close()
	message := typing(t, exitFailed, "topics: [{name: a}, {name: b}]", "apply -f - --endpoints "+node.URL)
	require.Contains(t, message, "failed after 0 of 2 changes, and up to 2 more may have been made")
}
