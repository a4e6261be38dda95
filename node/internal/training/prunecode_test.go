package training

import (
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	outside "choir.example/internal/job/trainer"
	"choir.example/internal/job/trainercode"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

func TestUnusedCodeIsRemoved(t *testing.T) {
	cfg := outside.Config{Socket: "unused", Models: map[string]outside.Config{"m": {Socket: "m"}}}
	programs, err := OpenPrograms(cfg, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1000, 0)
	w := &Trainer{Programs: programs, Now: func() time.Time { return now }}
	predictors := programs.of("m").predictions
	names := []string{"old", "rollback", "served", "unnamed"}
	codes := map[string]*outside.Code{}
	for _, name := range names {
		sources := map[string][]byte{trainercode.Script: []byte(name)}
		codes[name] = &outside.Code{Files: trainercode.Of(sources), Script: "t.py",
			Sources: sources}
		if err := predictors.copies.save(codes[name]); err != nil {
			t.Fatal(err)
		}
	}
	info, err := os.Stat(predictors.copies.path(codes["old"].Files))
	if err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("the copy is not private: %v, %v", info, err)
	}
	unnamed := &model.Model{External: &model.External{}}
	if err := predictors.copies.remember(unnamed, codes["unnamed"]); err != nil {
		t.Fatal(err)
	}
	release := predictors.hold(predictors.of(codes["served"].Files))
	// poll passes the same reply twice, with `wait` in between.
	poll := func(wait time.Duration, needed *choirv1.NeededCode, want ...string) {
		t.Helper()
		for _, d := range []time.Duration{0, wait} {
			now = now.Add(d)
			if err := w.PruneCode(needed); err != nil {
				t.Fatal(err)
			}
		}
		kept := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return predictors.copies.load(codes[name].Files) == nil
		})
		if !slices.Equal(kept, want) {
			t.Fatalf("the node keeps %v; want %v", kept, want)
		}
	}
	needs := func(digests ...string) *choirv1.NeededCode {
		return &choirv1.NeededCode{Digests: digests}
	}
	rollback := codes["rollback"].Files.Digest()
	poll(keepUnusedCode, nil, names...)
	poll(keepUnusedCode-time.Second, needs(), names...) // a coordinator is catching up
	poll(keepUnusedCode, needs("", rollback), "rollback", "served", "unnamed")
	poll(time.Minute, needs(), "rollback", "served", "unnamed")
	poll(keepUnusedCode, needs(), "served")
	release()
	poll(keepUnusedCode, needs())
	if left, err := os.ReadDir(string(predictors.copies)); err != nil || len(left) > 0 {
		t.Errorf("files remain: %v, %v", left, err)
	}
}
