package broker

// maxTransactionNumbers bounds the producers that one connection remembers. Only a proxy has more than a few.
const maxTransactionNumbers = 256

// transactionNumbers remembers, by producer ID, the transaction that a connection has worked on and not ended. Its
// EndTxn carries that number, so one that is delayed on an abandoned connection cannot end the next transaction
// (KAFKA-17754).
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

func (n *transactionNumbers) forget(producerID int64) { delete(*n, producerID) }

func (n *transactionNumbers) of(producerID int64, epoch int16) (number int64, ok bool) {
	known, ok := (*n)[producerID]
	return known.number, ok && known.epoch == epoch
}
