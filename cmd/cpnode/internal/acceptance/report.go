package acceptance

import (
	"cmp"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/demo"
	"github.com/cpnode/cpnode/internal/base/release"
	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/objectstore"
)

// Report is the publishable result of a test. No string in it may come from the user's configuration, from a store or from an error.
// The one exception is a region, which must pass publicRegion.
type Report struct {
	OK       bool   `json:"ok"`
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Platform string `json:"platform"`
	CPUs     int    `json:"cpus"`
	// ClientRegion is the region of AWS's environment variables, which is usually where the test ran.
	ClientRegion string       `json:"client_region,omitempty"`
	Store        StoreReport  `json:"store"`
	Copy         *StoreReport `json:"copy,omitempty"`
	// Load has the latencies and the bill, as with --load.
	Load *demo.StoreReport `json:"load,omitempty"`
	// WritePauseMs is the longest wait for an acknowledgment while the leader was killed.
	WritePauseMs int64        `json:"write_pause_ms,omitempty"`
	Steps        []StepReport `json:"steps"`
	Seconds      float64      `json:"seconds"`
	// Warnings has the code of each warning on standard error.
	Warnings []WarningReport `json:"warnings"`
	// CleanedUp means that no object and no temporary file of the test is left, apart from versions that a bucket keeps.
	CleanedUp bool `json:"cleaned_up"`
}

// StoreReport describes an object store without identifying it.
type StoreReport struct {
	Type string `json:"type"`
	// Region is "unknown" unless it is configured, and "other" unless it has the form of a public cloud's region.
	Region         string `json:"region"`
	CustomEndpoint bool   `json:"custom_endpoint"`
	// KeepsVersions and ExpiresObjects are detected only on S3 services.
	KeepsVersions  bool `json:"keeps_versions,omitempty"`
	ExpiresObjects bool `json:"expires_objects,omitempty"`
	// Requests has one small request of each kind.
	Requests []RequestReport `json:"requests,omitempty"`
}

// RequestReport is the outcome of one request to a store.
type RequestReport struct {
	Request   objectstore.Request `json:"request"`
	LatencyMs float64             `json:"latency_ms"`
	Cause     objectstore.Cause   `json:"cause,omitempty"`
}

// StepResult is the verdict on a step.
type StepResult string

// The results of a step.
const (
	Passed      StepResult = "passed"
	Failed      StepResult = "failed"
	Interrupted StepResult = "interrupted"
	NotRun      StepResult = "not_run" // an earlier step did not pass
	Skipped     StepResult = "skipped" // the step needs a second location
)

// StepReport is the result of one step.
type StepReport struct {
	Name    string     `json:"name"`
	Result  StepResult `json:"result"`
	Seconds float64    `json:"seconds,omitempty"`
	// Records and Rows were read back and verified at the end of the step.
	Records int `json:"verified_records,omitempty"`
	Rows    int `json:"verified_rows,omitempty"`
	// Activity, Reason and StoreCause describe a failure. StoreCause is set if a store was rejecting requests at that time.
	Activity   activity          `json:"activity,omitempty"`
	Reason     reason            `json:"reason,omitempty"`
	StoreCause objectstore.Cause `json:"store_cause,omitempty"`
}

func newReport(t *Test) Report {
	r := Report{
		Version: release.Version(), Commit: release.Commit(), Platform: runtime.GOOS + "/" + runtime.GOARCH, CPUs: runtime.NumCPU(),
		Store: describeStore(t.Store.config.ObjectStore), Warnings: []WarningReport{},
	}
	if region := cmp.Or(textfile.Getenv("AWS_REGION"), textfile.Getenv("AWS_DEFAULT_REGION")); region != "" {
		r.ClientRegion = publicRegion(region)
	}
	if t.Copy != nil {
		r.Copy = new(describeStore(t.Copy.config.ObjectStore))
	}
	return r
}

// endpointVariables replace a cloud's own endpoint.
var endpointVariables = map[string][]string{
	objectstore.TypeS3:  {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"},
	objectstore.TypeGCS: {"STORAGE_EMULATOR_HOST"},
}

// describeStore takes a validated configuration, whose type is therefore one of the constants.
func describeStore(c objectstore.Config) StoreReport {
	isSet := func(name string) bool { return textfile.Getenv(name) != "" }
	return StoreReport{
		Type: c.Type, Region: publicRegion(c.S3.Region),
		CustomEndpoint: c.S3.Endpoint != "" || slices.ContainsFunc(endpointVariables[c.Type], isSet),
	}
}

// regionWords are the parts of the public clouds' region names.
const regionWords = `north south east west central gov auto us eu ap sa ca me af il mx cn europe asia australia america africa`

var regionForm = regexp.MustCompile(`^(?:(?:` + strings.ReplaceAll(regionWords, " ", "|") + `)-?){1,5}[0-9]{0,3}$`)

// publicRegion hides a region that a private service may have named after its owner or its site.
func publicRegion(region string) string {
	switch {
	case region == "":
		return "unknown"
	case regionForm.MatchString(region):
		return region
	}
	return "other"
}
