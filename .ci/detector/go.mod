module detector

go 1.26.0
