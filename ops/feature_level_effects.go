package ops

// levelEffects lists what changes for existing topics, groups and clients when a cluster reaches a feature level. Features that cost
// nothing until they are used are omitted.
var levelEffects = []struct {
	level uint64
	text  string
}{
	{3, "Only the partition leaders enforce the retention of logs whose older records are in another tier."},
	{6, "Small writes are stored on the nodes' disks and in backups, unless inline.max.bytes is 0 or the topic has diskless.latency=bucket."},
	{7, "The leader archives the state under cpnode-archive/ in the object store, including password hashes and inline records, " +
		"unless archive.enable is false. Objects are then deleted an hour after their records."},
	{7, "Producers that are held back by their limit on requests in flight write through the Raft log, up to inline.budget.bytes."},
	{7, "A partition keeps at least retention.bytes, and only its leader enforces retention while it has a classic prefix."},
	{7, "Clients can use transactions, so a program that calls find-batches needs read_committed."},
	{7, "A topic that already has cleanup.policy=compact keeps every record until cpnode topic compact."},
	{8, "An active group loses its offsets for a topic that no member subscribes to, after offsets.retention.minutes."},
	{8, "New records are stored with their topic's compression.type."},
	{8, "Brokers copy the live bytes out of mostly dead objects, which costs GETs and PUTs."},
	{9, "An OAuth token with the name of a stored user keeps that user's ACLs, unless sasl.oauthbearer.shared.names is reject."},
	{11, "A new __consumer_offsets shows the offsets of all groups to whoever may read that topic."},
	{12, "Each table gets one snapshot without changes, and reports the rows that it missed earlier."},
	{13, "Brokers keep connections to each other at broker.peer.addr, and fence a crashed broker without waiting for its session."},
	{13, "If a deleted topic was created again, the old table yields its name to the new table."},
	{13, "Each table joins the columns of a field that has several types or spellings, if no value changes. New rows wait meanwhile, " +
		"and columns such as amount_2 disappear."},
	{13, "The ACLs of a topic no longer apply to the table of an earlier topic with the same name."},
	{13, "Retention and compaction wait for an active table without the limit of one day, so the topic of a failing table grows."},
}

// Effects returns a sentence for each change that the raise makes to existing topics, groups and clients.
func (r FeatureLevelRaised) Effects() (sentences []string) {
	for _, effect := range levelEffects {
		if r.From < effect.level && effect.level <= r.To {
			sentences = append(sentences, effect.text)
		}
	}
	return sentences
}
