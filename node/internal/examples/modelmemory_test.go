package examples

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestClaimsWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(Budget{Memory: 64 * mib, Explicit: true}) // 22 MiB for models
		p.Serve("toy", 8*mib)
		claim := func(ctx context.Context, bytes int64, yield func()) chan func() {
			granted := make(chan func(), 1)
			go func() {
				done, _ := p.Claim(ctx, bytes, yield)
				granted <- done
			}()
			synctest.Wait()
			return granted
		}
		yielded := false
		alone := claim(t.Context(), 6*mib, func() { yielded = true })
		task := claim(t.Context(), 6*mib, nil)
		if len(alone) == 0 || len(task) == 0 || yielded {
			t.Fatal("claims that fit together wait")
		}
		ctx, cancel := context.WithCancel(t.Context())
		load, small := claim(t.Context(), 6*mib, nil), claim(ctx, 1, nil)
		if len(load) > 0 || len(small) > 0 || !yielded {
			t.Fatal("a claim does not wait, is overtaken, or asks nobody to yield")
		}
		cancel()
		if <-small != nil {
			t.Error("a cancelled claim is granted")
		}
		(<-alone)()
		(<-load)()
	})
}

func TestRowsMakeRoomForModels(t *testing.T) {
	for named, want := range map[bool]int64{true: 124 * mib, false: 640 * mib} {
		p := NewPool(Budget{Memory: 1056 * mib, Explicit: named}) // 704 MiB for models
		p.Serve("toy", 400*mib)
		done, err := p.Claim(t.Context(), 200*mib, nil)
		check(t, err)
		if got := p.forRows(); got != want {
			t.Errorf("named %v: rows get %d MiB, want %d", named, got/mib, want/mib)
		}
		done()
		if err := p.CheckModel(305*mib, 0); (err != nil) != named {
			t.Errorf("named %v: training beside a served model: %v", named, err)
		}
	}
}

func TestALargeLogTakesTurnsWithRounds(t *testing.T) {
	p := NewPool(Budget{Memory: 512 * mib, Explicit: true})
	endRound, _ := p.Claim(t.Context(), 40*mib, func() { t.Error("the round was interrupted") })
	if _, ok := p.TryClaim(80*mib, nil); ok {
		t.Error("a large log was admitted beside a round")
	}
	if _, ok := p.TryClaim(mib, nil); !ok {
		t.Error("a small log was refused")
	}
	endRound()
	yielded := make(chan bool, 2)
	done, ok := p.TryClaim(80*mib, func() { yielded <- true })
	if !ok {
		t.Fatal("an idle pool refused a log")
	}
	go func() {
		<-yielded
		done()
	}()
	if _, err := p.Claim(t.Context(), 40*mib, nil); err != nil {
		t.Error(err)
	}
}
