package federation

import (
	"strings"
	"testing"
	"time"

	"choir.example/internal/present/oversight"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

func TestStopAndContinueApplyAnUpdateForDevices(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(3)
		const keys = plainUpdates + "every: 24h\nrounds: 1\ngoal: 3\nminimum_validation_rows: "
		request := &choirv1.SubmitJobRequest{Spec: f.deviceSpec("visits", keys+"500"),
			TableSettings: []byte(`{"shareable": ["` + visits(t).Columns[0].Name + `"]}`)}
		f.kept.Job(request.Spec)
		_, err := f.Operator().SubmitJob(f.t.Context(), request)
		f.must(err)
		terms := oversight.TermsOf(f.records(), "visits").String()
		if strings.Contains(terms, "propose") || !strings.Contains(terms, "evaluations may take more") {
			t.Error(terms)
		}
		f.visit(f.phones, 3, time.Hour, func() bool { return len(f.job("visits").Rounds) == 3 })
		reply, err := f.Operator().SubmitJob(f.t.Context(),
			&choirv1.SubmitJobRequest{Update: f.deviceSpec("visits", keys+"3")})
		f.must(err)
		if reply.Update.BeginsMs != 0 || reply.Update.Waits != "" {
			t.Errorf("the update does not wait for the run: %v", reply.Update)
		}
		f.control("visits", state.ActionStop)
		time.Sleep(time.Second)
		f.control("visits", state.ActionContinue)
		time.Sleep(time.Minute)
		if n := len(logged[*audit.UpdateSettled](f)); n != 1 {
			t.Errorf("%d updates took effect", n)
		}
	})
}
