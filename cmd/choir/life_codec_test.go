package main

// submitCoded submits a job with the adaptive codec. The job may be masked, recur or start from a
// release. Nodes that were off then have to catch up through delta chains or snapshots.
func (l *life) submitCoded() bool {
	return l.submit("compression: {codec: adaptive}" + pick(l, "", "", "\nprivacy: {updates: masked}") +
		pick(l, "", "", "\nevery: 3m", "\nstart: m"))
}
