package ops

// HeldBackProducer is a producer whose records go through the log, because its requests in flight would hold it back on
// the object store.
type HeldBackProducer struct {
	ClientID       string `json:"client_id" maxlen:"128"`
	Topic          string `json:"topic" maxlen:"249"`
	BytesPerSecond int64  `json:"bytes_per_second" min:"0" doc:"Over the last 10 s. Each byte is sent to every node."`
}

const (
	// MaxHeldBack is how many such producers a broker reports.
	MaxHeldBack = 10
	// MaxReportedClientID is where their client ids are cut.
	MaxReportedClientID = 128
	// BucketAdvice is the client settings that move one to the object store.
	BucketAdvice = "batch.size=1048576 linger.ms=100"
)
