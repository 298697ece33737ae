module example.org/custom

go 1.26.5
