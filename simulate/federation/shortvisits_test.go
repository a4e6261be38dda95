package federation

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/protocol/device"
	"choir.example/internal/rpc"
	"choir.example/internal/rpc/ownerid"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// launchApp opens a device, calls Work once with a time limit, and closes the device.
func (f *deviceFleet) launchApp(p *runningNode, limit time.Duration) (*node.Status, error) {
	f.must(p.open())
	serving, stop := context.WithCancel(f.t.Context())
	done := make(chan error)
	go func() { done <- p.n.Serve(serving) }()
	time.Sleep(time.Second)
	ctx, cancel := context.WithTimeout(serving, limit)
	defer cancel()
	_, failed := p.n.Work(ctx)
	status, err := p.n.Status()
	stop()
	f.must(errors.Join(err, <-done, p.n.Close()))
	p.n = nil
	return status, failed
}

// launchUntilServed launches each app at an interval, until the first one serves a model.
func (f *deviceFleet) launchUntilServed(limit, interval time.Duration) (launches int) {
	for launches = 1; launches < 40; launches++ {
		for i, p := range f.phones {
			status, err := f.launchApp(p, limit)
			f.must(err)
			if i == 0 && len(status.Models) > 0 {
				return launches
			}
		}
		time.Sleep(interval)
	}
	f.t.Fatalf("no model is served: %v", f.job("job"))
	return 0
}

// giveFirstOrder signs and submits the federation's first order.
func (s *shops) giveFirstOrder(role seal.Role, o *audit.Order, secret []byte) {
	by, err := s.Credential(role, "olga")
	s.must(err)
	o.Cluster, o.Number, o.By, o.TimeMS = s.cfg.Cluster, 1, "olga", time.Now().UnixMilli()
	o.Sign(by)
	conn, err := rpc.Dial(s.Addresses()[0], s.cfg.Network.Dialer("olga"),
		seal.ClientTLS(by, s.Root(), time.Now, "h2", nil))
	s.must(err)
	defer conn.Close()
	_, err = choirv1.NewOrdersClient(conn).Give(s.t.Context(),
		&choirv1.GiveOrderRequest{Record: audit.Encode(o), Secret: secret})
	s.must(err)
	time.Sleep(10 * time.Second)
}

func TestOneVisitErasesAndConfirms(t *testing.T) {
	tier.Long.Require(t)
	schema, err := schemas.ParseSchema([]byte(`{"name": "visits", "unit": "visit", "label": "bought",
		"columns": [{"name": "customer", "kind": "id", "max": 99, "owner": true, "required": true},
		{"name": "x", "kind": "numeric", "max": 1},
		{"name": "bought", "kind": "boolean", "required": true}]}`))
	if err != nil {
		t.Fatal(err)
	}
	withDevices(t, 3, schema, func(f *deviceFleet) {
		for _, customer := range []string{"7", "8"} {
			f.cfg.WriteCSV = func(w io.Writer, _ []schemas.Row) error {
				_, err := io.WriteString(w, "customer,x,bought\n"+customer+",0.5,true\n")
				return err
			}
			f.install(datasets.Parts{Train: make([]schemas.Row, 1)})
		}
		secret, err := ownerid.Pack("7")
		f.must(err)
		order := &audit.Order{Action: audit.OrderErase, Secret: blob.ID(secret)}
		for _, r := range logged[*audit.Enrolled](f) {
			order.Nodes = append(order.Nodes, r.Node)
		}
		slices.Sort(order.Nodes)
		f.giveFirstOrder(seal.RoleOfficer, order, secret)
		for rows, p := range f.phones {
			status, err := f.launchApp(p, 10*time.Second)
			if err != nil || status.Rows[store.Train] != rows || len(status.Erasures) > 0 {
				t.Errorf("rows %v, want %d; pending %v; %v", status.Rows, rows, status.Erasures, err)
			}
		}
		time.Sleep(time.Minute)
		var outcomes []string
		for _, r := range logged[*audit.OrdersConfirmed](f) {
			for _, c := range r.Confirmations {
				outcomes = append(outcomes, c.Outcome)
			}
		}
		if !slices.Equal(outcomes, []string{audit.OutcomeDone, audit.OutcomeDone}) {
			t.Errorf("confirmed %q", outcomes)
		}
	})
}

const twoPhoneJob = plainUpdates + "rounds: 1\ngoal: 2\nminimum_validation_rows: 2\n"

func TestOneVisitCarriesOutARecall(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(2)
		f.submitFile("job", twoPhoneJob)
		f.launchUntilServed(time.Minute, time.Minute)
		r := logged[*audit.Released](f)[0]
		f.giveFirstOrder(seal.RoleOperator, &audit.Order{Action: audit.OrderRecall, Reason: "wrong",
			Model: r.Model, Version: r.Version, Job: r.Job, Blobs: r.Blobs()}, nil)
		if status, err := f.launchApp(f.phones[0], 10*time.Second); err != nil || len(status.Models) > 0 {
			t.Errorf("serves %+v; %v", status.Models, err)
		}
	})
}

// A visit transfers at most 80 kB, which is less than the model, an update or the release.
func TestTransfersResumeAcrossVisits(t *testing.T) {
	tier.Costly.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(2)
		for _, p := range f.phones {
			p.config.Bandwidth = "64kbit"
		}
		f.submitFile("job", twoPhoneJob+
			"architecture: {name: mlp, hidden: [300, 300]}\ncompression: {bits: 16}")
		f.launchUntilServed(10*time.Second, 17*time.Minute)
		// This device has not cached the release during its evaluation.
		f.phones[0] = f.install(datasets.Parts{}, func(c *node.Config) { c.Bandwidth = "64kbit" })
		f.phones = f.phones[:1]
		if f.launchUntilServed(10*time.Second, 17*time.Minute) < 2 {
			t.Error("the release fits in one visit")
		}
	})
}

func TestDeviceEnrolsAgainAfterAClockJump(t *testing.T) {
	tier.Long.Require(t)
	var ahead atomic.Int64
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		p := f.install(datasets.Parts{})
		ahead.Store(int64(130 * 24 * time.Hour))
		time.Sleep(time.Hour)
		ahead.Store(0)
		time.Sleep(time.Minute)
		if _, err := f.launchApp(p, time.Minute); !errors.Is(err, node.ErrNotEnrolled) {
			t.Fatalf("Work returned %v", err)
		}
		reply, err := f.Operator().CreateToken(f.t.Context(),
			&choirv1.CreateTokenRequest{Role: device.Role, LifetimeMs: 60_000})
		f.must(err)
		token, err := seal.ParseToken(reply.Token)
		f.must(err)
		f.must(node.Enrol(f.t.Context(), p.config, p.deps, token))
		_, err = f.launchApp(p, time.Minute)
		f.must(err)
	}, func(c *FederationConfig) {
		c.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
}
