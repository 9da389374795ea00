# two that do not take each other's adverts both have the address; here they would not
notes: ['b.conf:9: V: not the same auth_pass: the directors reject each other', 'b.conf:6: V: advert_int is 3 here and 1 there']
without: [secret]
