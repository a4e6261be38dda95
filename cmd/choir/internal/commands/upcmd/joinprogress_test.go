package upcmd

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"choir.example/internal/usererr"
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
