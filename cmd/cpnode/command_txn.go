package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

func txnCommand() *cobra.Command {
	c := family("txn", "List, describe and abort transactions", txnListCommand(), txnDescribeCommand(), txnAbortCommand())
	c.SuggestFor = []string{"transaction", "transactions"}
	return c
}

func txnListCommand() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List transactional ids", Example: "  cpnode txn list\n  cpnode txn list --open"}
	open := c.Flags().Bool("open", false, "only open transactions, oldest first")
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		all := &ops.ListTransactionsResponse{Transactions: []ops.TransactionInfo{}}
		for r, more := (ops.ListTransactionsRequest{Open: *open}), true; more; {
			page, err := s.ListTransactions(ctx, &r)
			if err != nil {
				return err
			}
			all.Transactions, r.After, more = append(all.Transactions, page.Transactions...), page.Next, page.Next != ""
		}
		return s.print(all, func(p *printer) {
			for i := range all.Transactions {
				t := &all.Transactions[i]
				p.row(t.TransactionalID, t.State, t.ProducerID, t.ProducerEpoch, t.Partitions, openFor(t), timeoutOf(t))
			}
			p.tableOr("no transactions", "TRANSACTIONAL ID", "STATE", "PRODUCER ID", "EPOCH", "PARTITIONS", "OPEN FOR", "TIMEOUT")
		})
	})
}

func openFor(t *ops.TransactionInfo) string {
	return knownAs(t.StartedAt, max(time.Since(time.UnixMilli(t.StartedAt)), 0).Round(time.Second))
}

func timeoutOf(t *ops.TransactionInfo) time.Duration {
	return time.Duration(t.TimeoutMs) * time.Millisecond
}

func txnDescribeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "describe TRANSACTIONAL_ID", Short: "Show a transactional id and the partitions of its open transaction",
		Example: "  cpnode txn describe billing-1",
	}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		d, err := describeTransaction(ctx, s.Client, args[0])
		if err != nil {
			return err
		}
		return s.print(d, func(p *printer) {
			t := &d.Transaction
			p.linef("transaction %s  %s  producer %d  epoch %d  timeout %s",
				t.TransactionalID, t.State, t.ProducerID, t.ProducerEpoch, timeoutOf(t))
			if t.State != ops.TransactionOngoing {
				p.linef("last used at %s", at(t.UpdatedAt))
				return
			}
			p.linef("open for %s, since %s", openFor(t), at(t.StartedAt))
			for _, part := range d.Partitions {
				p.row(part.TopicName, part.Partition, known(part.FirstOffset))
			}
			p.tableOr("no partitions", "TOPIC", "PARTITION", "FIRST OFFSET")
		})
	})
}

func describeTransaction(ctx context.Context, client *api.Client, id string) (*ops.DescribedTransaction, error) {
	response, err := client.DescribeTransactions(ctx, &ops.DescribeTransactionsRequest{TransactionalIDs: []string{id}})
	if err != nil {
		return nil, err
	}
	if response.Transactions[0].Error != ops.None {
		return nil, fmt.Errorf("transactional id %s does not exist; `%s txn list` shows those that do", id, program)
	}
	return &response.Transactions[0], nil
}

func txnAbortCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "abort TRANSACTIONAL_ID",
		Short: "Abort an open transaction",
		Long: `Aborts the open transaction of an id, as its timeout would. read_committed consumers then
read past it. Its producer gets an error, and cannot commit it.`,
		Example: "  cpnode txn abort billing-1",
	}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		d, err := describeTransaction(ctx, s.Client, args[0])
		if err != nil {
			return err
		}
		t := &d.Transaction
		if t.State != ops.TransactionOngoing {
			return fmt.Errorf("%s has no open transaction: its state is %s", args[0], t.State)
		}
		// Naming it keeps a delayed request from aborting the next one.
		response, err := s.AbortTransaction(ctx, &ops.AbortTransactionRequest{
			TransactionalID: args[0], ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, Number: t.Number,
		})
		if err == nil && response.Error != ops.None {
			err = fmt.Errorf("the transaction of %s has ended meanwhile", args[0])
		}
		if err != nil {
			return err
		}
		return s.print(response, func(p *printer) {
			p.linef("aborted the transaction of %s in %s", args[0], counted(t.Partitions, "partition"))
		})
	})
}

// transactionalIDs completes a prefix from one page.
func transactionalIDs(ctx context.Context, client *api.Client, prefix string) (ids []string, err error) {
	page, err := client.ListTransactions(ctx, &ops.ListTransactionsRequest{After: prefix, Limit: 1000}, api.Stale())
	for i := 0; err == nil && i < len(page.Transactions) && strings.HasPrefix(page.Transactions[i].TransactionalID, prefix); i++ {
		ids = append(ids, page.Transactions[i].TransactionalID)
	}
	return ids, err
}
