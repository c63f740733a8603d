package ops_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func altersQuota(entity, rates string) step {
	return step{"alter-quota", fmt.Sprintf(`{"entity": {%s}, %s}`, entity, rates), `{"error": "NONE"}`, 1}
}

func TestAlterQuota(t *testing.T) {
	const ada = `"user": "ada", "client_id": "", "default_user": false, "default_client_id": true`
	n := play(t, ops.DefaultSettings(),
		step{"list-quotas", `{}`, `{"version": 0, "quotas": []}`, 0},
		altersQuota(ada, `"producer_byte_rate": 10`),
		altersQuota(ada, `"producer_byte_rate": 10`).logs(0),
		altersQuota(ada, `"consumer_byte_rate": 20`),
		step{"list-quotas", `{"unless_version": 1}`, `{"version": 2, "quotas": [{"entity": {` + ada + `}, "producer_byte_rate": 10, "consumer_byte_rate": 20}]}`, 0},
		step{"list-quotas", `{"unless_version": 2}`, `{"version": 2, "quotas": []}`, 0},
		altersQuota(`"user": "ada"`, `"producer_byte_rate": -1`).logs(0), // another entity
		altersQuota(ada, `"producer_byte_rate": -1, "consumer_byte_rate": -1`),
		step{"list-quotas", `{}`, `{"version": 3, "quotas": []}`, 0},
	)
	for _, request := range []string{`{"entity": {}}`, `{"entity": {"user": "a", "default_user": true}}`,
		`{"entity": {"client_id": "a", "default_client_id": true}}`, `{"entity": {"user": "a"}, "producer_byte_rate": -2}`} {
		_, code := n.do("alter-quota", startMs, []byte(request))
		require.Equal(t, ops.InvalidRequest, code, request)
	}
}

func TestControllerMutationRate(t *testing.T) {
	const ada = `"user": "ada", "client_id": "", "default_user": false, "default_client_id": false`
	n := newNode(t, ops.DefaultSettings())
	alter := func(rate string) ops.Code {
		_, code := n.do("alter-quota", startMs, fmt.Appendf(nil, `{"entity": {%s}, "controller_mutation_rate": %q}`, ada, rate))
		return code
	}
	stored := func() []ops.Quota { return n.takes(&ops.ListQuotasRequest{}, startMs).(*ops.ListQuotasResponse).Quotas }
	n.level(ops.MutationQuotasLevel)
	for _, rate := range []string{"0", "-2", "NaN", "Inf", "many"} {
		require.Equal(t, ops.InvalidRequest, alter(rate), rate)
	}
	alter("0.50")
	require.Equal(t, []ops.Quota{{Entity: ops.QuotaEntity{User: "ada"}, ControllerMutationRate: "0.5"}}, stored())
	alter("-1")
	require.Empty(t, stored())
}

func TestQuotasAreBounded(t *testing.T) {
	n := play(t, ops.DefaultSettings())
	require.NoError(t, n.store.Update(func(tx *store.WriteTx) (err error) {
		for i := 0; i < 10_000 && err == nil; i++ {
			err = tx.PutQuota(store.QuotaEntity{User: fmt.Sprint(i)}, store.Quota{ProducerByteRate: 1})
		}
		return err
	}))
	alter := func(user string, rate int64) ops.Code {
		answer, err := n.run(&ops.AlterQuotaRequest{Entity: ops.QuotaEntity{User: user}, ProducerByteRate: rate}, startMs)
		require.NoError(t, err)
		return answer.(*ops.AlterQuotaResponse).Error
	}
	require.Equal(t, ops.PolicyViolation, alter("new", 5))
	require.Equal(t, ops.None, alter("7", 5))
	require.Equal(t, ops.None, alter("7", ops.RemoveQuota))
	require.Equal(t, ops.None, alter("new", 5))
}
