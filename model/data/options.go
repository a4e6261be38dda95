package data

import (
	"strings"

	"choir.example/internal/setting"
	core "choir.example/model/internal/data"
)

// Options describe a file of rows in words, as configuration files and flags do. See CSV for their
// meaning.
type Options struct {
	// csv, jsonl or text; empty to detect it
	Format    string `json:"format,omitempty" yaml:"format"`
	Separator string `json:"separator,omitempty" yaml:"separator"` // one character, or tab
	Numbers   string `json:"numbers,omitempty" yaml:"numbers"`
	Dates     string `json:"dates,omitempty" yaml:"dates"`
	Missing   string `json:"missing,omitempty" yaml:"missing"`
	Positive  string `json:"positive,omitempty" yaml:"positive"`
	Encoding  string `json:"encoding,omitempty" yaml:"encoding"`
	SkipBad   int    `json:"skip_bad,omitempty" yaml:"skip_bad"`
	Zone      string `json:"zone,omitempty" yaml:"zone"`
}

// How converts the options. Its error names the first invalid one.
func (o Options) How() (Format, CSV, error) {
	how := CSV{Numbers: o.Numbers, Dates: o.Dates, Missing: o.Missing, Positive: o.Positive,
		Encoding: o.Encoding, SkipBad: o.SkipBad, Zone: o.Zone}
	format := Format(o.Format)
	switch {
	case format != "" && format != FormatCSV && format != FormatJSONL && format != FormatText:
		return "", how, setting.Errorf("format", " is %s, want csv, jsonl or text", core.Quoted(o.Format))
	case o.Separator != "" && format != "" && format != FormatCSV:
		return "", how, setting.Errorf("separator", " is for csv, not for %s", format)
	case o.SkipBad < 0:
		return "", how, setting.Errorf("skip_bad", " is %d, want a number of rows", o.SkipBad)
	case o.Separator == "tab" || o.Separator == `\t`:
		how.Separator = '\t'
	case o.Separator != "" && !strings.Contains(",;|\t", o.Separator):
		return "", how, setting.Errorf("separator", " is %s, want , ; | or tab", core.Quoted(o.Separator))
	case o.Separator != "":
		how.Separator = rune(o.Separator[0])
	}
	return format, how, how.Check()
}
