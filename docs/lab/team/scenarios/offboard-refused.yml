description: A cluster that still has a member is not off-boarded.
before:
  - shell: etcdctl put /pg/pg-shop/members/pg-shop-1 '{}'
run: offboardPg pg-shop
expect:
  refusal: no-keys
