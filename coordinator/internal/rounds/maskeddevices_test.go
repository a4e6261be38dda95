package rounds

import (
	"slices"
	"testing"
	"time"

	"choir.example/internal/state"
)

func TestDevicesSleepThroughALongRetryDelay(t *testing.T) {
	opened := time.UnixMilli(1e12)
	lost := &state.Round{Phase: state.PhaseAbandoned, Masks: &state.Masks{Time: opened.UnixMilli()}}
	j := &state.Job{Rounds: slices.Repeat([]*state.Round{lost}, 120)}
	if !isBackingOff(j, opened.Add(8*time.Minute)) || isBackingOff(j, opened.Add(9*time.Minute)) {
		t.Errorf("devices must gather only in the last minute of %v", deviceRetryDelay(j))
	}
}
