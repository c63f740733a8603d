package write

// maxDoomed bounds the partitions that a sender remembers.
const maxDoomed = 1024

// noteFailedUpload remembers the batches that follow those of a failed upload. An idempotent producer has probably sent them
// already. Without their predecessors they are out of sequence, so uploading them would only waste the store's time.
func (w *Writer) noteFailedUpload(placed []placedBatch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, b := range placed {
		b.sender.doomSuccessor(b.Batch)
	}
}

// doomSuccessor needs the writer's mu, as isDoomed does.
func (s *Sender) doomSuccessor(b *Batch) {
	if b.Records.ProducerID() < 0 {
		return
	}
	if s.doomed == nil || len(s.doomed) >= maxDoomed {
		s.doomed = map[producerKey]int32{}
	}
	s.doomed[producer(b)] = b.Records.NextSequence()
}

// isDoomed reports whether a batch directly follows a failed one. Any other shows that the producer knows of the failure. If it
// has stored the failed batch through another broker meanwhile, it merely has to retry.
func (s *Sender) isDoomed(b *Batch) bool {
	if len(s.doomed) == 0 {
		return false
	}
	sequence, known := s.doomed[producer(b)]
	if known && sequence == b.Records.Sequence() {
		s.doomSuccessor(b)
		return true
	}
	delete(s.doomed, producer(b))
	return false
}
