package ops

// frequent marks the writes of the data path. They are too frequent to wait each time for the state machine to end its open write
// transaction, which holds the most recently acknowledged entries.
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
