package ops

import "github.com/cpnode/cpnode/store"

// IndexFilesRequest takes one bounded step in counting the live bytes of files that an early release committed. Repeat it until
// `unindexed_files` is 0. Brokers do so after the upgrade.
type IndexFilesRequest struct {
	MaxRows int64 `json:"max_rows" default:"2000" min:"0" doc:"The approximate number of rows that the step reads: 1 to 10,000."`
}

// IndexFilesResponse tells whether another request is needed.
type IndexFilesResponse struct {
	UnindexedFiles int64 `json:"unindexed_files" doc:"Before this step."`
}

const maxIndexRows = 10_000

// Validate checks MaxRows, which bounds the work of the entry.
func (r *IndexFilesRequest) Validate(Limits) error {
	if r.MaxRows < 1 || r.MaxRows > maxIndexRows {
		return invalid("max_rows", "must be 1 to %d", maxIndexRows)
	}
	return nil
}

// Begin returns steps that log one entry, or none if all files are indexed.
func (r *IndexFilesRequest) Begin(Settings) Steps { return stepsForRequest(r) }

// decide takes one indexing step if any file is not indexed yet.
func (r *IndexFilesRequest) decide(tx *store.ReadTx, _ int64) (decision[*IndexFilesResponse], error) {
	bytes, err := tx.ObjectBytes()
	c := decision[*IndexFilesResponse]{result: &IndexFilesResponse{bytes.Unindexed}}
	if bytes.Unindexed > 0 {
		c.write = func(tx *store.WriteTx) error { return tx.IndexFiles(r.MaxRows) }
	}
	return c, err
}
