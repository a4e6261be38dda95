package statuscmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// refusing is a coordinator that rejects overview requests with a given code and has no leader.
type refusing struct {
	choirv1.OperatorsClient
	code codes.Code
}

func (r refusing) GetOverview(
	context.Context, *choirv1.OverviewRequest, ...grpc.CallOption,
) (*choirv1.Overview, error) {
	return nil, status.Error(r.code, "refused")
}

func (refusing) GetStatus(
	context.Context, *choirv1.StatusRequest, ...grpc.CallOption,
) (*choirv1.StatusReply, error) {
	return &choirv1.StatusReply{Cluster: "shop", Unconfirmed: "no leader is known",
		Replicas: []*choirv1.ReplicaStatus{{Name: "c1", State: "alive"},
			{Name: "c2", Address: "there", State: overview.Unreachable}}}, nil
}

func TestWithoutALeader(t *testing.T) {
	alone := refusing{code: codes.Unavailable}
	o, confirmed, err := fetchOverview(t.Context(), alone, alone)
	if err != nil {
		t.Fatal(err)
	}
	var screen strings.Builder
	if err := printScreen(&screen, o, confirmed, false); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"shop has no leader\n", "critical  no leader is available",
		"critical  coordinator c2 at there is not responding", "Not monitored:\n  models"} {
		if !strings.Contains(screen.String(), want) {
			t.Errorf("the screen lacks %q:\n%s", want, &screen)
		}
	}
}

func TestALargeFederationFitsOnAScreen(t *testing.T) {
	o := &choirv1.Overview{Cluster: "shop", TimeMs: 1e12, Nodes: 5000, Present: 4000, Resting: 900,
		Away: strings.Fields("a b c d e f")}
	for i := range 30 {
		auc := &choirv1.Figure{Title: "AUC", Millionths: 810_000}
		o.Models = append(o.Models, &choirv1.ModelOverview{Model: fmt.Sprint("m", i), Release: 2,
			ReleasedMs: 1e12 - 3e8, LastRunMs: 1e12 - 1e7, NextRunMs: 1e12 + 2e7, Promised: auc,
			Live: auc, LiveNodes: 4000, Serving: 4999, Due: 5000})
		o.Concerns = append(o.Concerns, &choirv1.Concern{Model: fmt.Sprint("m", 29-i)})
	}
	var screen, all strings.Builder
	if err := errors.Join(printScreen(&screen, o, true, false),
		printScreen(&all, o, true, true)); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(screen.String(), "\n")
	if len(lines) > 36 || lines[0] != "shop has 5000 nodes: 4000 present, 900 resting, 100 away" ||
		lines[1] != "away: a, b, c and 97 more" ||
		strings.Join(strings.Fields(lines[4]), " ") !=
			"m29 2 3 days 2 hours ago in 5 hours AUC 0.810 - live 4999 of 5000" ||
		!strings.Contains(screen.String(), "and 22 more alerts; add --all") {
		t.Error(screen.String())
	}
	if strings.Count(all.String(), "fix:") != 30 || strings.Count(all.String(), "4999") != 30 ||
		strings.Count(all.String(), "on pooled validation rows") != 30 {
		t.Error(all.String())
	}
}

func TestOnlyTheDetailsHaveSeveralValues(t *testing.T) {
	auc := func(v int64) *choirv1.Figure { return &choirv1.Figure{Title: "AUC", Millionths: v} }
	o := &choirv1.Overview{Models: []*choirv1.ModelOverview{{Model: "m", Release: 1,
		Promised: auc(944_000), Live: auc(827_000), Standing: &choirv1.Standing{First: true,
			Backtest: &choirv1.Backtest{Metric: "auc", Value: 837_000}}}}}
	for _, all := range []bool{false, true} {
		var screen strings.Builder
		err := printScreen(&screen, o, true, all)
		for value, want := range map[string]bool{"0.827": true, "0.837": all, "0.944": all} {
			if err != nil || strings.Contains(screen.String(), value) != want {
				t.Errorf("%s, %v:\n%s", value, err, &screen)
			}
		}
	}
}
