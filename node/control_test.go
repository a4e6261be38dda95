package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// running starts a node and returns a Controller for it.
func running(t *testing.T, n *Node) *Controller {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return reach(t, n.cfg.Dir)
}

func reach(t *testing.T, dir string) *Controller {
	t.Helper()
	for range 1000 {
		if c, err := Control(t.Context(), dir); err == nil {
			return c
		}
		select {
		case <-t.Context().Done():
		case <-time.After(5 * time.Millisecond):
		}
	}
	t.Fatalf("no node answers in %s", dir)
	return nil
}

func withControl(c *Config, _ *Deps) { c.Control = true }

func TestCommandsWaitForABusyNodeButNotForAFrozenOne(t *testing.T) {
	for _, frozen := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			transport := &http.Transport{DisableKeepAlives: true,
				DialContext: func(context.Context, string, string) (net.Conn, error) {
					client, server := net.Pipe()
					if !frozen {
						go answerSlowly(server)
					}
					return client, nil
				}}
			start := time.Now()
			_, err := (&Controller{http: &http.Client{Transport: transport}}).Status(t.Context())
			took := time.Since(start)
			if frozen && (!strings.Contains(fmt.Sprint(err), "did not respond") || took != probeTimeout) ||
				!frozen && (err != nil || took != time.Hour) {
				t.Errorf("frozen %v: after %v: %v", frozen, took, err)
			}
		})
	}
}

// answerSlowly answers a probe at once, and any other request after an hour.
func answerSlowly(conn net.Conn) {
	defer conn.Close()
	req, err := http.ReadRequest(bufio.NewReader(conn))
	if err == nil && req.RequestURI != "*" {
		time.Sleep(time.Hour)
	}
	fmt.Fprint(conn, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")
}

// The status lists each update that left the machine, with its time, size, policy and outcome. An
// update is listed before its first byte is sent, and stays listed after a restart.
func TestOwnerSeesWhatLeft(t *testing.T) {
	t.Parallel()
	p, dir := newTestFederation(t, "test"), t.TempDir()
	s := fedtest.NewPublisher().Service()
	cred := p.Coordinator("c1", s)
	task := p.StatisticsTask(cred, "c1")
	given := make(chan struct{}, 1)
	given <- struct{}{}
	s.OnPoll = func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
		select {
		case <-given:
			return &choirv1.PollReply{Task: task}, nil
		default:
			return fedtest.Hold(ctx, r)
		}
	}
	var n *Node
	pending, answered := make(chan Sent, 1), make(chan struct{}, 1)
	s.OnUpload = func(stream choirv1.Nodes_UploadServer) error {
		h, _, err := fedtest.Drain(stream)
		if err != nil {
			return err
		}
		pending <- n.outbox.Journal.All()[0]
		return stream.Send(fedtest.OutcomeReply(fedtest.SignedReceipt(cred, "c1",
			fedtest.ReceiptFor(fedtest.Header("node-01"), [32]byte(h.Update)))))
	}
	n = p.node(dir, func(c *Config, d *Deps) {
		c.Control = true
		d.Observe.Receipt = func(audit.Receipt, []byte) { answered <- struct{}{} }
	}, "c1")
	if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
	c := running(t, n)
	if first := <-pending; first.Outcome != OutcomePending || first.Job != "job" {
		t.Errorf("while it is sent: %+v", first)
	}
	<-answered
	var status *Status
	for range 1000 { // the journal is written after the observer is notified
		var err error
		if status, err = c.Status(t.Context()); err != nil {
			t.Fatal(err)
		}
		if status.Doing == "" {
			break
		}
	}
	if !status.Running || status.Name != "node-01" || status.Federation != "test" ||
		status.Rows[store.Train] != 5 || status.Schema != "toy" {
		t.Errorf("status is %+v", status)
	}
	if time.Until(status.CertificateExpires) < 29*24*time.Hour {
		t.Errorf("the certificate ends at %v", status.CertificateExpires)
	}
	sent := status.Sent[0]
	if len(status.Sent) != 1 || sent.Kind != "statistics" || sent.Round != task.Key.Round ||
		sent.Outcome != OutcomeCounted || sent.Index == 0 ||
		sent.Bytes < 100 || len(sent.Update) != 64 || sent.Policy != "plain" ||
		sent.Mechanism != "none" || time.Since(sent.Time) > time.Hour {
		t.Errorf("what left is %+v", status.Sent)
	}
	if len(status.Jobs) != 1 || status.Jobs[0].Counted != 1 ||
		status.Jobs[0].Bytes != int64(sent.Bytes) {
		t.Errorf("the jobs are %+v", status.Jobs)
	}
	if kept := readJournal(t, dir); len(kept) != 1 || kept[0] != sent {
		t.Errorf("after a restart the journal has %+v", kept)
	}
}

// Only the node owner can open the socket. It is removed when the node stops, and a socket left by
// a killed node does not prevent the next start.
func TestControlSocketIsTheOwners(t *testing.T) {
	t.Parallel()
	p, dir := newTestFederation(t, "test"), t.TempDir()
	path := filepath.Join(dir, controlSocket)
	_, err := Control(t.Context(), dir)
	if !errors.Is(err, ErrNotRunning) {
		t.Errorf("before the first start: %v", err)
	}
	s := fedtest.NewPublisher().Service()
	s.OnPoll = fedtest.Hold
	p.Coordinator("c1", s)
	n := p.node(dir, withControl, "c1")
	killed, err := n.startControl() // this socket is never removed, as after kill -9
	if err != nil {
		t.Fatal(err)
	}
	_ = killed.listener.Close()
	if _, err := Control(t.Context(), dir); !errors.Is(err, ErrNotRunning) {
		t.Errorf("after a kill: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- n.Run(ctx) }()
	c := reach(t, dir)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket's mode is %v, %v", info.Mode(), err)
	}
	_, err = c.send(t.Context(), http.MethodGet, "/v1/nothing", nil)
	nodetest.WantError(t, err, "404")
	cancel()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the socket stays: %v", err)
	}
}

// The socket works in a directory whose path is too long for a socket.
func TestControlSocketInADeepDirectory(t *testing.T) {
	t.Parallel()
	p, dir := newTestFederation(t, "test"), filepath.Join(t.TempDir(), strings.Repeat("d", 120))
	s := fedtest.NewPublisher().Service()
	s.OnPoll = fedtest.Hold
	p.Coordinator("c1", s)
	if _, err := running(t, p.node(dir, withControl, "c1")).Status(t.Context()); err != nil {
		t.Error(err)
	}
}

// Feedback over the socket needs no token.
func TestFeedbackOverTheSocket(t *testing.T) {
	t.Parallel()
	p := newTestFederation(t, "test")
	s := fedtest.NewPublisher().Service()
	s.OnPoll = fedtest.Hold
	p.Coordinator("c1", s)
	n := p.node(t.TempDir(), func(c *Config, _ *Deps) { c.Control, c.HTTP = true, "127.0.0.1:0" },
		"c1")
	if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	n.server.Swap(nodetest.Model(t, "toy", 1), 1, [32]byte{})
	c := running(t, n)
	id := predict(t, n)
	taken, err := c.Feedback(t.Context(),
		inference.Feedback{PredictionID: id, Outcome: []any{"yes", "no"}})
	if err != nil || taken.Examples != 2 {
		t.Errorf("%+v, %v", taken, err)
	}
	_, err = c.Feedback(t.Context(),
		inference.Feedback{PredictionID: strings.Repeat("0", 32), Outcome: "yes"})
	nodetest.WantError(t, err, "is not in the cache", "include its inputs in the feedback")
	storetest.WantRows(t, n.Store(), 2)
}
