package coordinator

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/consolepages"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// consoleGrace is how long console requests in progress may take to finish during shutdown.
const consoleGrace = time.Second

// serveConsole serves the web console until ctx is cancelled.
func (c *Coordinator) serveConsole(ctx context.Context) {
	server := &http.Server{
		Handler: c.console(), BaseContext: func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: 10 * time.Second,
		WriteTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute,
		MaxHeaderBytes: 16 << 10, TLSNextProto: noUpgrade,
		ErrorLog: slog.NewLogLogger(c.deps.Log.Handler(), slog.LevelDebug),
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(c.wire.ListenerFor(cluster.ProtoHTTP)) }()
	<-ctx.Done()
	within, cancel := context.WithTimeout(context.WithoutCancel(ctx), consoleGrace)
	defer cancel()
	if server.Shutdown(within) != nil {
		_ = server.Close()
	}
	<-served
}

// noUpgrade restricts the console server to HTTP/1.1, because HTTP/2 on this port is reserved for
// gRPC.
var noUpgrade = map[string]func(*http.Server, *tls.Conn, http.Handler){}

// console returns the handler of the web console. It authorises the caller on every request,
// because a connection may outlive the caller's access.
func (c *Coordinator) console() http.Handler {
	pages := consolepages.New(c.cfg.Name, consoleSource{c}, c.deps.Log)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, err := c.identify(*r.TLS)
		if err == nil {
			err = c.admitReplayed(r.Context(), id)
		}
		if why := status.Convert(err); why.Code() == codes.Unavailable {
			http.Error(w, why.Message(), http.StatusServiceUnavailable)
			return
		} else if err != nil {
			http.Error(w, "certificate: "+why.Message(), http.StatusUnauthorized)
			return
		}
		if !allowed(cluster.ProtoHTTP, id.Role) {
			http.Error(w, cluster.CallerName(id)+" is not allowed to view the console",
				http.StatusForbidden)
			return
		}
		pages.ServeHTTP(w, r)
	})
}

// consoleSource supplies the console's data: the replicated state and this coordinator's view of
// its peers.
type consoleSource struct{ *Coordinator }

// Now returns the current time, which the console uses to decide whether approvals have expired.
func (c consoleSource) Now() time.Time { return c.deps.Now() }

// State returns this coordinator's copy of the replicated state. It also returns an error
// (staleErr) if the leader could not confirm that the copy is up to date.
func (c consoleSource) State(ctx context.Context) (s *state.State, staleErr error) {
	staleErr = c.freshness.confirm(ctx)
	return c.replica.State(), staleErr
}

// Cluster returns the leader and the replica statuses, as GetStatus reports them.
func (c consoleSource) Cluster(ctx context.Context) (consolepages.Cluster, error) {
	reply, err := operatorsService{Coordinator: c.Coordinator}.GetStatus(ctx,
		&choirv1.StatusRequest{Unconfirmed: true})
	if err != nil {
		return consolepages.Cluster{}, err
	}
	out := consolepages.Cluster{Leader: reply.Leader, Term: reply.Term, Replicas: map[string]consolepages.Replica{}}
	for _, r := range reply.Replicas {
		out.Replicas[r.Name] = consolepages.Replica{State: r.State, Load: r.Load, Applied: r.Applied}
	}
	return out, nil
}

// Waiting returns the reason why a job is waiting. It also returns the nodes that are excluded from
// the job, with the reason for each. The information is the same as in GetJob.
func (c consoleSource) Waiting(
	ctx context.Context, job string,
) (reason *reasons.Reason, leftOut map[string]*reasons.Reason) {
	s := c.replica.State()
	j, ok := s.Jobs[job]
	if !ok {
		return nil, nil
	}
	now := c.statuses(ctx, s, j)[0]
	if reason = reasonpb.Of(now); reason.String() == j.Why().String() {
		// The console page already shows the reason that is stored with the job, so do not repeat
		// it.
		reason = nil
	}
	leftOut = map[string]*reasons.Reason{}
	for _, n := range now.LeftOut {
		leftOut[n.Node] = reasonpb.Of(n)
	}
	return reason, leftOut
}

// Canary returns the canary status of a release, as GetRelease reports it.
func (c consoleSource) Canary(
	ctx context.Context, model string, version uint64,
) (*choirv1.Canary, error) {
	r, err := operatorsService{Coordinator: c.Coordinator}.GetRelease(ctx,
		&choirv1.ReleaseRequest{Model: model, Version: version})
	return r.GetCanary(), err
}

// Nodes returns the status of all nodes. Unlike ListNodes, it does not count the rounds in which
// each node participated.
func (c consoleSource) Nodes(ctx context.Context, s *state.State) []*choirv1.NodeStatus {
	return c.nodeStatuses(ctx, s, s.NodeNames(), modelNames(s))
}

// Overview is like GetOverview, but omits the alert about the caller's own certificate.
func (c consoleSource) Overview(ctx context.Context, s *state.State) overview.Summary {
	return c.assess(ctx, s).Summary
}

// Condition returns the data for a node's console page: the node's redacted health report, the
// alerts that affect the node, and the federation overview.
func (c consoleSource) Condition(
	ctx context.Context, s *state.State, node string,
) (*choirv1.Condition, []overview.Alert, *choirv1.Overview) {
	report := c.assess(ctx, s)
	reported, concerns := report.Node(node)
	return reported, concerns, report.Overview
}

// Present returns the nodes that have recently contacted any coordinator.
func (c consoleSource) Present(ctx context.Context) map[string]bool {
	names := map[string]bool{}
	for name := range c.presence.PresentNodes(ctx, c.replica.State()) {
		names[name] = true
	}
	return names
}

// ReleaseTime returns when a release was made, in Unix milliseconds, or 0 if that is unknown.
func (c consoleSource) ReleaseTime(s *state.State, r state.Release) int64 {
	return c.timeline.Dates(s).ReleaseTime(r)
}
