package upcmd

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

func TestJoinPrintsWarningsWithHints(t *testing.T) {
	var b strings.Builder
	log := slog.New(warningHandler{progress: &progress{w: &b}, hint: "general"}).With("node", "east")
	log.Info("only for the log")
	for range 2 {
		log.Warn("not saved", "round", 3, "error", errors.New("disk\x1b full"))
	}
	log.Error("stopped", "error", usererr.WithHint(errors.New("expired"), "renew it"))
	want := "choir: warning: not saved (round 3): disk[U+001B] full\nhint: general\n" +
		"choir: error: stopped: expired\nhint: renew it\n"
	if b.String() != want {
		t.Errorf("got\n%sexpected\n%s", &b, want)
	}
}

func TestJoinLimitsLinesAboutRounds(t *testing.T) {
	var b strings.Builder
	var now time.Time
	m := &member{progress: &progress{w: &b}}
	sending := m.observer(nil, func() time.Time { return now }).Sending
	for round := uint64(1); round <= 12; round++ {
		sending("a", round, 1, nil)
		now = now.Add(time.Second)
	}
	sending("b", 1, 1, nil)
	want := "job a, round 1\njob a, round 11\njob b, round 1\n"
	if got := strings.ReplaceAll(b.String(), ": sending this node's update", ""); got != want {
		t.Errorf("got\n%sexpected\n%s", got, want)
	}
}

func TestJoinDoesNotBlameTheCoordinatorForARevocation(t *testing.T) {
	var b strings.Builder
	log := slog.New(warningHandler{progress: &progress{w: &b}})
	log.Error("excluded", "error", seal.ErrRevoked)
	log.Warn("retrying", "error", status.Error(codes.Unavailable, "handshake failed"))
	if strings.Count(b.String(), "hint: this node is revoked") != 2 {
		t.Error(&b)
	}
}
