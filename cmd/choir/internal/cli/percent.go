package cli

import "choir.example/internal/config/setting"

// Percent is a flag value that holds an integer percentage, such as 10%.
type Percent = setting.Percent
