module detector

go 1.27.0
