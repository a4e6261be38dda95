package audit

// Lesson is the former name of Contribution.
//
// Deprecated: Use [Contribution].
type Lesson = Contribution
