package store

// AppendedFrom returns when the oldest record of a batch was appended; 0 if it was merged below feature level 7, which
// kept only the time of its newest.
func (tx *ReadTx) AppendedFrom(l *Log, b *Batch) (int64, error) {
	if b.AppendedFrom != 0 {
		return b.AppendedFrom, nil
	}
	if l.BatchesOfLevel(0) < l.Batches() {
		if f, _, err := tx.File(b.FileID); err != nil || f.Reason == FileReasonMerge {
			return 0, err
		}
	}
	return b.LogAppendTimestamp, nil
}
