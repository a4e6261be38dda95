package coordinator

import (
	"testing"
	"testing/synctest"

	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

func TestAnUpdateChangesOnlyTheBacktest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFederation(t, inMemory(t))
		f.found(1).agreed()
		f.operator = f.certify(seal.RoleOperator, "operator")
		spec := testJob(t, 1)
		spec.EveryMs, spec.EveryRounds = 24*3600e3, 1
		backtest := func(rows int64) *choirv1.Backtest {
			return &choirv1.Backtest{Metric: "rmse", Value: 1e6, Rows: rows}
		}
		_, err := f.operators().SubmitJob(f.ctx(),
			&choirv1.SubmitJobRequest{Spec: spec, Backtest: backtest(100)})
		if err != nil {
			t.Fatal(err)
		}
		for i, c := range []struct {
			req     *choirv1.SubmitJobRequest
			changes int
			rows    int64
		}{
			{&choirv1.SubmitJobRequest{Backtest: backtest(200), DryRun: true}, 1, 100},
			{&choirv1.SubmitJobRequest{Backtest: backtest(200)}, 1, 200},
			{&choirv1.SubmitJobRequest{Backtest: backtest(200)}, 0, 200},
			{&choirv1.SubmitJobRequest{}, 0, 200},                      // as with --merge
			{&choirv1.SubmitJobRequest{Keys: []string{"every"}}, 1, 0}, // a file without the key
		} {
			c.req.Update = proto.CloneOf(spec)
			reply, err := f.operators().SubmitJob(f.ctx(), c.req)
			j := f.member("c1").replica.State().Jobs["job"]
			if err != nil || len(reply.Update.Immediate) != c.changes || j.Backtest.Rows != c.rows ||
				j.Update != nil {
				t.Errorf("update %d: reply %v, error %v, backtest %v", i, reply, err, j.Backtest)
			}
		}
	})
}
