package jobcmd

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/timing"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

func deviceStatus() *choirv1.JobStatus {
	return &choirv1.JobStatus{Name: "j", State: "running", Rounds: []*choirv1.RoundStatus{{}},
		Algorithm: []byte(`{"population": "devices", "privacy": {"protect": "node"}}`)}
}

func TestWatchThrottlesDevicesButPrintsTheNewestCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		w, s := watcher{out: &out}, deviceStatus()
		for i := range 20 {
			s.Reason = fmt.Sprint(i, " of 20")
			if err := w.print(newJobView(s)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		w.progress.stop()
		if got := out.String(); got != "j: running (0 of 20)\nj: running (19 of 20)\n" {
			t.Error(got)
		}
	})
}

func TestMessagesForDevices(t *testing.T) {
	var out strings.Builder
	update := &updateView{Pending: true}
	update.printShortcut(&out, &choirv1.JobStatus{})
	if out.Len() > 0 {
		t.Errorf("a job of shops has the advice %s", &out)
	}
	update.printShortcut(&out, deviceStatus())
	s := &choirv1.Standing{}
	s.Reason, s.Cause = reasonpb.Encode(reasons.New(reasons.TooFewEvaluated, "3 rows", 30))
	standing := metricfmt.StandingOf(s)
	standing.AdviseForDevices()
	fmt.Fprint(&out, timing.Lines(deviceStatus()), standing.Lines())
	for _, want := range []string{"job continue j", "withheld", "minimum_validation_rows"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing from %s", want, &out)
		}
	}
}
