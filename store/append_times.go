package store

// AppendedFrom returns when the oldest record of a batch was appended. It returns 0 for a batch that was merged below
// feature level 7, which kept only the time of the newest record.
func (tx *ReadTx) AppendedFrom(l *Log, b *Batch) (int64, error) {
	if b.AppendedFrom != 0 {
		return b.AppendedFrom, nil
	}
	// Without the field, the batch is either unmerged or from an old merge. Only its file can tell which, and that read
	// is needed only if the log has merged batches.
	if l.BatchesOfLevel(0) < l.Batches() {
		if f, _, err := tx.File(b.FileID); err != nil || f.Reason == FileReasonMerge {
			return 0, err
		}
	}
	return b.LogAppendTimestamp, nil
}
