package rowsfile

import "choir.example/internal/data/dialects"

// Options converts the flags to format options, in the form of the `read` setting in job files and
// experiment files.
func (f *Flags) Options(format string) (dialects.Options, error) {
	_, _, err := f.ReadOptions(format)
	read := f.options(format)
	if f.DecimalComma {
		read.Numbers = dialects.NumbersComma
	}
	return read, err
}

// FlagsFor returns the flags that are equivalent to the given format options. The Format option has
// no equivalent in Flags.
func FlagsFor(read dialects.Options) Flags {
	return Flags{Separator: read.Separator, Numbers: read.Numbers, Dates: read.Dates, Zone: read.Zone,
		Missing: read.Missing, Positive: read.Positive, Encoding: read.Encoding, Sheet: read.Sheet,
		SkipBad: read.SkipBad, AsIs: read.AsIs}
}
