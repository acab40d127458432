"""Prints what the ORM answers."""

from django.contrib.auth.models import Group, Permission, User
from django.db import IntegrityError, transaction
from django.db.models import F, Sum

from .models import Invoice

ann, bob = User.objects.create(username="ann"), User.objects.create(username="bob")
ann.groups.add(Group.objects.get_or_create(name="finance")[0])
ann.user_permissions.set(Permission.objects.filter(codename__endswith="invoice"))
made = Invoice.objects.bulk_create(Invoice(user=[ann, bob][n % 2], number=f"n{9 - n}", total=n) for n in range(5))
print([(invoice.pk, invoice.number) for invoice in made], sorted(ann.get_all_permissions()))
for wrong in [Invoice(user=ann, number="n9", total=0), Invoice(user_id=77, number="new", total=0)]:
    try:
        with transaction.atomic():
            wrong.save()
    except IntegrityError as error:
        print(error.__cause__.sqlstate)
again = [Invoice(user=ann, number="n9", total=50)]
Invoice.objects.bulk_create(again, update_conflicts=True, unique_fields=["number"], update_fields=["total"])
print(Invoice.objects.update_or_create(number="n8", defaults={"total": 8})[1])
print(Invoice.objects.filter(user__username="ann").update(total=F("total") + 1))
print(list(User.objects.annotate(owed=Sum("invoice__total")).order_by("username").values_list("username", "owed")))
print(ann.delete(), list(Invoice.objects.order_by("pk").values_list("number", "total")))
print([invoice.number for invoice in Invoice.objects.order_by("pk").iterator(chunk_size=1)])
with transaction.atomic():
    print([invoice.number for invoice in Invoice.objects.select_for_update().order_by("pk").iterator(chunk_size=1)])
