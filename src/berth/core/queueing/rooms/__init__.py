"""Room on nodes that is set aside: kept for lost members, or held for entries that have waited long."""
