package state

import choirv1 "choir.example/proto/choir/v1"

// MeasuresMadeUp is the former name of UsesSyntheticRows.
//
// Deprecated: Use [UsesSyntheticRows].
func MeasuresMadeUp(spec *choirv1.JobSpec) bool { return UsesSyntheticRows(spec) }
