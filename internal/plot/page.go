package plot

import _ "embed"

// PageStyle is the style sheet of a report with tables and charts. It sets the colours for Style.
//
//go:embed page.css
var PageStyle string
