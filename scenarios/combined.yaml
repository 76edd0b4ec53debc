name: combined
claim: The guarantees hold when the conditions of two or three scenarios are combined.
duration: 30s
join: 2..3
init: true
