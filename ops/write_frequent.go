package ops

// frequent is implemented by writes that come too often to wait for the open transaction of
// the state each time, which holds what was answered last.
type frequent interface{ frequent() }

func (*CommitFileRequest) frequent()       {}
func (*CommitOffsetsRequest) frequent()    {}
func (*AddToTransactionRequest) frequent() {}
func (*EndTransactionRequest) frequent()   {}

// Frequent says whether a write first looks at a state that may lack the latest answers: at
// worst it logs an entry that is not needed. What it finds settled there has to be read again.
func Frequent(w Write) bool {
	_, yes := w.(frequent)
	return yes
}
