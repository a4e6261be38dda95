package cli

import "choir.example/internal/config/setting"

// Percent is a flag that takes a whole percentage, such as 10%.
type Percent = setting.Percent
