package broker

// maxTransactionNumbers bounds the producers that one connection remembers. Only a proxy has more than a few.
const maxTransactionNumbers = 256

// transactionNumbers remembers, by producer ID, which transaction of its epoch a connection has worked on. EndTxn
// carries that number, so a request that is delayed on an abandoned connection cannot end the next transaction
// (KAFKA-17754). Forgetting is safe: number 0 matches no later transaction, and costs a live client one retry.
type transactionNumbers map[int64]transactionNumber

type transactionNumber struct {
	epoch  int16
	number int64
}

func (n *transactionNumbers) learn(producerID int64, epoch int16, number int64) {
	if *n == nil {
		*n = transactionNumbers{}
	}
	if _, known := (*n)[producerID]; !known && len(*n) >= maxTransactionNumbers {
		for other := range *n {
			delete(*n, other)
			break
		}
	}
	(*n)[producerID] = transactionNumber{epoch, number}
}

func (n *transactionNumbers) of(producerID int64, epoch int16) int64 {
	if known := (*n)[producerID]; known.epoch == epoch {
		return known.number
	}
	return 0
}
