package audit

// Lesson is an earlier name.
//
// Deprecated: Use [Contribution].
type Lesson = Contribution
