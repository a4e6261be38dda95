package federation

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

func (f *deviceFleet) connectEach(phones []*runningNode) {
	for _, p := range phones {
		f.connect(p)
	}
}

// staysAwake reports whether a visit of an offline device lasts until its time limit.
func (f *deviceFleet) staysAwake(p *runningNode) bool {
	f.must(p.open())
	ctx, stop := context.WithCancel(f.t.Context())
	served := make(chan error, 1)
	go func() { served <- p.n.Serve(ctx) }()
	time.Sleep(time.Second)
	visit, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	worked, err := p.n.Work(visit)
	stop()
	<-served
	f.must(p.n.Close())
	p.n = nil
	f.must(err)
	return !worked.Done
}

func (f *deviceFleet) setPolicy(d *audit.Decision) {
	d.Action = audit.DecidePolicy
	f.decide(d)
}

func (f *deviceFleet) approve(job string) {
	for _, terms := range logged[*audit.JobTerms](f) {
		if terms.Job == job {
			f.decide(&audit.Decision{Action: audit.DecideApprove, Job: job, Terms: terms.Digest()})
		}
	}
}

func (f *deviceFleet) decide(d *audit.Decision) {
	officer, err := f.Credential(seal.RoleOfficer, "olga")
	f.must(err)
	d.Cluster, d.Number = f.cfg.Cluster, uint64(len(logged[*audit.Decision](f))+1)
	d.Officer, d.TimeMS = "olga", time.Now().UnixMilli()
	d.Sign(officer.Key)
	operator := f.operator
	f.operator = officer
	_, err = choirv1.NewOfficersClient(&failoverConn{f.Federation}).Decide(f.t.Context(),
		&choirv1.DecideRequest{Record: audit.Encode(d)})
	f.operator = operator
	f.must(err)
}

func (f *deviceFleet) wantAlert(texts ...string) {
	f.t.Helper()
	o, err := choirv1.NewMonitoringClient(&failoverConn{f.Federation}).GetOverview(f.t.Context(),
		&choirv1.OverviewRequest{})
	f.must(err)
	for _, text := range texts {
		if !strings.Contains(o.String(), text) {
			f.t.Errorf("no %q in %v", text, o.Concerns)
		}
	}
}

func TestMaskedJobWithoutUnusedRows(t *testing.T) {
	tier.Long.Require(t)
	var days atomic.Int64
	withDevices(t, 3, visits(t), func(f *deviceFleet) {
		const keys = maskedNetwork + "rounds: 1\ngoal: 4\nminimum_validation_rows: 4"
		const warning = "has used rows of the same table"
		f.installVisitors(4)
		days.Add(1)
		if reply := f.submitFile("first", keys); strings.Contains(reply.String(), warning) {
			t.Error(reply.Warnings)
		}
		if !f.staysAwake(f.phones[0]) {
			t.Error("a device with unused rows did not wait for others")
		}
		f.connectEach(f.phones)
		f.until("the first job finishes", 5*time.Minute, f.finished("first"))
		if reply := f.submitFile("second", keys); !strings.Contains(reply.String(), warning) {
			t.Error(reply.Warnings)
		}
		f.until("an attempt fails", time.Minute, f.waitsFor("second", "was abandoned"))
		f.disconnectAll()
		for i, p := range f.phones {
			if f.staysAwake(p) {
				t.Errorf("device %d stayed awake without unused rows", i)
			}
		}
		if text := f.stalledAlert(); text != "" {
			t.Errorf("an early alert: %s", text)
		}
		days.Add(1)
		time.Sleep(10 * time.Second)
		f.wantAlert("for over a day", "the statistics cover 0 of 3", "sets start to a release")

		f.control("second", "stop")
		spec := f.deviceSpec("third", keys)
		spec.Start = &choirv1.ReleaseRef{Model: "first"}
		reply, err := f.Operator().SubmitJob(f.t.Context(), &choirv1.SubmitJobRequest{Spec: spec,
			Validation: []byte("x,z,bought\n0.9,0.1,true\n0.1,0.9,false\n")})
		f.must(err)
		if strings.Contains(reply.String(), warning) {
			t.Error(reply.Warnings)
		}
		f.connectEach(f.phones)
		f.until("the advised job finishes", 5*time.Minute, f.finished("third"))
	}, func(cfg *FederationConfig) {
		cfg.Now = func() time.Time { return time.Now().AddDate(0, 0, int(days.Load())) }
	})
}

func TestUnapprovedJobLetsDevicesSleep(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(1)
		f.setPolicy(&audit.Decision{Required: true})
		f.submitFile("job", maskedNetwork+"rounds: 1")
		if f.staysAwake(f.phones[0]) {
			t.Error("the device stayed awake")
		}
	})
}

func TestCentralJobOutOfDevicesReleases(t *testing.T) {
	tier.Costly.Require(t)
	for absent, name := range []string{"enrolled", "active"} {
		t.Run(name, func(t *testing.T) {
			withDevices(t, 1, visits(t), func(f *deviceFleet) {
				f.installVisitors(5 + absent)
				f.submitFile("job", centralNoise+"rounds: 2\ngoal: 2\nduration: 1m\nmax_attempts: 1")
				f.connectEach(f.phones[:5])
				f.until("round 2 starves", time.Minute, f.waitsFor("job", "round 2 has 1 of 2"))
				f.disconnectAll()
				if absent > 0 {
					time.Sleep(3 * time.Minute) // an outage does not end the job
					f.wantAlert("with privacy budget left: 1", "keep the job running")
					f.connectEach(f.phones[:5])
				}
				f.until("the job ends", 3*time.Minute, f.finished("job"))
				released := logged[*audit.Released](f)
				if len(released) != 1 || released[0].Round != 1 || !f.waitsFor("job", "budget is spent")() {
					t.Errorf("releases: %v; %s", released, f.job("job").Reason)
				}
			})
		})
	}
}

func TestOfficersCapLimitsAdmission(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		const keys = centralNoise + "rounds: 1\ngoal: 2\nduration: 1m"
		var policy audit.Decision
		policy.SetCap(10, 1e-5)
		f.setPolicy(&policy)
		f.installVisitors(4)
		f.connectEach(f.phones)
		f.submitFile("one", keys)
		f.approve("one")
		f.until("the first job finishes", time.Minute, f.finished("one"))
		f.submitFile("two", keys)
		f.approve("two")
		time.Sleep(90 * time.Second)
		f.wantAlert("with privacy budget left: 0")
		f.installVisitors(4)
		f.connectEach(f.phones[4:])
		f.until("new devices finish the second job", time.Minute, f.finished("two"))
		f.wantOneAdmissionEach()
	})
}
