package ops

// frequent marks the writes of the data path. They are too frequent to wait each time until all acknowledged entries are visible to
// readers. That wait matters when raftnode's StateSync is "always": the state machine then keeps its write transaction open over
// several entries. By default it commits the transaction after each batch of entries.
type frequent interface{ frequent() }

func (*CommitFileRequest) frequent()       {}
func (*CommitOffsetsRequest) frequent()    {}
func (*AddToTransactionRequest) frequent() {}
func (*EndTransactionRequest) frequent()   {}

// Frequent reports whether the proposer may first run w against a state that lacks the latest acknowledged entries. If that leads
// to an entry, the entry is at worst unnecessary, because Apply decides again. If it leads to a response without an entry, that
// response may be stale, and the proposer must run w again on the current state.
func Frequent(w Write) bool {
	_, yes := w.(frequent)
	return yes
}
