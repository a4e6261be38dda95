// Package legacyrules holds the statistical rules with which state.Apply decides log entries of
// protocol 7 and older: early stopping, and the quality gates of variants.
//
// Replaying such a log must give the same history, so no threshold, rounding or sentence here may
// change. The rules for new entries are in the packages stopping, gate and releasegate, which also
// explain the thresholds.
package legacyrules
