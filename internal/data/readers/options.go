package readers

import (
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
)

// Configure converts format options to a Format and a CSV. The error names the first invalid
// option.
func Configure(o dialects.Options) (Format, CSV, error) {
	how := CSV{Numbers: o.Numbers, Dates: o.Dates, Missing: o.Missing, Positive: o.Positive,
		Encoding: o.Encoding, SkipBad: o.SkipBad, Zone: o.Zone, Sheet: o.Sheet, AsIs: o.AsIs}
	format := Format(o.Format)
	switch {
	case format != "" && format != FormatCSV && format != FormatJSONL && format != FormatText:
		return "", how, setting.Errorf("format", " is %s; expected csv, jsonl or text",
			schemas.Quoted(o.Format))
	case o.Separator != "" && format != "" && format != FormatCSV:
		return "", how, setting.Errorf("separator", " applies only to csv, not to %s", format)
	case o.SkipBad < 0:
		return "", how, setting.Errorf("skip_bad", " is %d; expected 0 or more rows", o.SkipBad)
	case o.Separator == "tab" || o.Separator == `\t`:
		how.Separator = '\t'
	case len(o.Separator) > 1 || !strings.Contains(",;|\t", o.Separator):
		return "", how, setting.Errorf("separator", " is %s; expected , ; | or tab",
			schemas.Quoted(o.Separator))
	case o.Separator != "":
		how.Separator = rune(o.Separator[0])
	}
	return format, how, how.Check()
}
