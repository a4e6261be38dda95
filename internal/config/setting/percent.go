package setting

import (
	"fmt"
	"strconv"
	"strings"
)

// Percent is a whole percentage, written as 10%.
type Percent uint32

// UnmarshalText reads a percentage.
func (p *Percent) UnmarshalText(text []byte) error {
	digits, ok := strings.CutSuffix(string(text), "%")
	n, err := strconv.ParseUint(digits, 10, 32)
	if !ok || err != nil || n > 100 {
		return fmt.Errorf("%.40q is no percentage, want one such as 10%%", text)
	}
	*p = Percent(n)
	return nil
}
