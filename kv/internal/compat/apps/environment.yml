channels: [conda-forge]
dependencies:
  - python=3.12
  - celery=5.6.3
  - django=6.0.3
  - django-redis=6.0.0
  - gitea=1.25.5
  - redis-py=7.4.0
  - rq=2.4.1
  - traefik=3.7.1
