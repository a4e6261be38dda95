package parse

// Omission says why a row of a file is not delivered. An import must not take such a row for absent.
type Omission uint8

// The reasons for which Config.Omitted receives a row.
const (
	// OmittedOpen is a valid row that lacks its outcome or a required customer. It has all its values.
	OmittedOpen Omission = iota
	// OmittedBad is a bad row that was skipped, other than a row of totals. It has only its key, group
	// and time, as far as they can be read. All other values are missing.
	OmittedBad
	// OmittedFiltered is a row that Config.Filter does not select. It has only its time, and is
	// reported only if that can be read.
	OmittedFiltered
)
