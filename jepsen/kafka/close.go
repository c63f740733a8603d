package kafka

import "context"

// CloseWhenDone calls closeClient if ctx ends before stop is called. stop waits until that call has returned, because two concurrent
// calls of franz-go's Close are a data race. A sync.Once could hang the simulator, whose clock does not advance during a wait for a mutex.
func CloseWhenDone(ctx context.Context, closeClient func()) (stop func()) {
	closed := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		closeClient()
		close(closed)
	})
	return func() {
		if !cancel() {
			<-closed
		}
	}
}
